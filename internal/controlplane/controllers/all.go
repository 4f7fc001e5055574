package controllers

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/accounts"
	"github.com/proa-project/proa/internal/controlplane/controllers/devices"
	"github.com/proa-project/proa/internal/controlplane/controllers/jobs"
	"github.com/proa-project/proa/internal/controlplane/controllers/nodes"
	"github.com/proa-project/proa/internal/controlplane/controllers/objects"
	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/controlplane/controllers/scaling"
	"github.com/proa-project/proa/internal/controlplane/controllers/services"
	"github.com/proa-project/proa/internal/controlplane/controllers/volumes"
	"github.com/proa-project/proa/internal/controlplane/controllers/workloads"
	"github.com/proa-project/proa/internal/kube/identity"
	"github.com/proa-project/proa/internal/kube/informer"
)

// Deps holds the controllers' dependencies. The caller starts the informers after All returns.
type Deps struct {
	// API returns the configuration of a client that acts as the given user.
	API       func(*identity.Component) *rest.Config
	Informers informer.Factory
	Clock     clock.WithTicker
	CA        accounts.CASource // the CA that pods use to verify the API server
	// Storage saves the namespace controller a list, and the garbage collector a watch, of each empty resource. It may be nil.
	Storage objects.GarbageStorage
	// DefaultTemplate sets the API server's defaults, so that revisions which were stored without them are recognized.
	DefaultTemplate workloads.TemplateDefaulter
	// Signer signs certificates. If it is nil, certificate requests are neither approved nor signed.
	Signer accounts.Authority
	// Nodes configures pod CIDR allocation for nodes. It is nil if nodes provide their own pod CIDRs.
	Nodes nodes.RangeConfig
	// Shadowed is set if the host routes the cluster CIDR to another cluster, or may do so.
	Shadowed bool
	// DNS has the addresses of the cluster DNS service, one per IP family. It is empty if the nodes run no
	// resolver.
	DNS           []netip.Addr
	ClusterDomain string // default cluster.local
	// NodeGracePeriod is how long a node may be silent before it is unreachable; 0 selects the default.
	NodeGracePeriod time.Duration
	// RancherLocalPath gives the claims for rancher.io/local-path to the built-in provisioner.
	RancherLocalPath bool
}

func (d Deps) domain() string { return cmp.Or(d.ClusterDomain, "cluster.local") }

// All returns all controllers, ready to Run. Their events are stored until ctx is canceled.
func All(ctx context.Context, shared Deps) (loops []*reconcile.Loop, err error) {
	manager, err := managerDeps(ctx, shared)
	if err != nil {
		return nil, err
	}
	changes, err := reconcile.WatchChanges(ctx, shared.Informers, manager.Metadata)
	if err != nil {
		return nil, err
	}
	for _, c := range constructors {
		d, err := manager.withAccount(c.account)
		if err != nil {
			return nil, err
		}
		loop, err := c.create(d)
		if err != nil {
			return nil, fmt.Errorf("create controllers: %w", err)
		}
		if loop != nil {
			loop.WakeBy(changes)
			loops = append(loops, loop)
		}
	}
	return loops, nil
}

// constructors lists each controller with its service account, whose role is in apiserver/auth. A constructor returns
// nil if the cluster does not need its controller.
var constructors = []struct {
	account string
	create  func(deps) (*reconcile.Loop, error)
}{
	{"namespace-controller", func(d deps) (*reconcile.Loop, error) {
		differences := d.Manager.CoreV1().Events(metav1.NamespaceDefault) // its own account may not create events
		return objects.NewNamespaceController(d.Client, d.Metadata, d.Storage, d.Informers, d.Clock, differences)
	}},
	{noAccount, func(d deps) (*reconcile.Loop, error) {
		return objects.NewDifferenceKeeper(d.Manager, d.Informers, d.Clock)
	}},
	{"service-account-controller", func(d deps) (*reconcile.Loop, error) {
		return accounts.NewServiceAccountController(d.Client, d.Informers)
	}},
	{"root-ca-cert-publisher", func(d deps) (*reconcile.Loop, error) { return accounts.NewRootCAPublisher(d.Client, d.Informers, d.CA) }},
	{"clusterrole-aggregation-controller", func(d deps) (*reconcile.Loop, error) {
		return accounts.NewRoleAggregationController(d.Client, d.Informers)
	}},
	{"pod-garbage-collector", func(d deps) (*reconcile.Loop, error) { return nodes.NewPodCollector(d.Client, d.Informers, d.Clock) }},
	{"node-controller", func(d deps) (*reconcile.Loop, error) {
		return nodes.NewLifecycleController(d.Client, d.Informers, d.Recorder(nodes.LifecycleComponent), d.Clock, d.NodeGracePeriod)
	}},
	{"node-controller", func(d deps) (*reconcile.Loop, error) {
		return nodes.NewTaintEvictionController(d.Client, d.Informers, d.Recorder(nodes.TaintEvictionComponent), d.Clock)
	}},
	{"disruption-controller", func(d deps) (*reconcile.Loop, error) {
		return scaling.NewDisruptionController(d.Client, d.Informers, d.Recorder(scaling.DisruptionComponent), d.Clock)
	}},
	{"resourcequota-controller", func(d deps) (*reconcile.Loop, error) {
		return objects.NewQuotaController(objects.QuotaConfig{
			Client: d.Client, Metadata: d.Metadata, Informers: d.Informers, Clock: d.Clock, Shared: cachedInformers(d.Informers), Watched: cached,
		})
	}},
	{noAccount, func(d deps) (*reconcile.Loop, error) {
		return accounts.NewTokenController(d.Client, d.Informers, d.Recorder(accounts.TokenComponent), d.CA.Bundle)
	}},
	{"legacy-service-account-token-cleaner", func(d deps) (*reconcile.Loop, error) {
		return accounts.NewTokenCleaner(d.Client, d.Manager, d.Informers, d.Clock)
	}},
	{"kube-apiserver-serving-clustertrustbundle-publisher", func(d deps) (*reconcile.Loop, error) {
		return accounts.NewTrustBundlePublisher(d.Client, d.Informers, d.CA)
	}},
	{"ttl-controller", func(d deps) (*reconcile.Loop, error) { return nodes.NewTTLController(d.Client, d.Informers) }},
	{"certificate-controller", func(d deps) (*reconcile.Loop, error) {
		if d.Signer == nil {
			return nil, nil
		}
		return accounts.NewSigner(d.Client, d.Informers, d.Signer, d.Clock)
	}},
	{"certificate-controller", func(d deps) (*reconcile.Loop, error) {
		if d.Signer == nil {
			return nil, nil
		}
		return accounts.NewApprover(d.Client, d.Informers, d.Signer)
	}},
	{"certificate-controller", func(d deps) (*reconcile.Loop, error) {
		return accounts.NewRequestCleaner(d.Client, d.Informers, d.Clock)
	}},
	{"podcertificaterequestcleaner", func(d deps) (*reconcile.Loop, error) { return accounts.NewPodRequestCleaner(d.Client, d.Clock) }},
	{"token-cleaner", func(d deps) (*reconcile.Loop, error) { return accounts.NewBootstrapTokenCleaner(d.Client, d.Clock) }},
	{"node-controller", func(d deps) (*reconcile.Loop, error) {
		if d.Nodes == nil {
			return nil, nil
		}
		return nodes.NewRangeAllocator(d.Client, d.Informers, d.Recorder(nodes.RangeComponent), d.Nodes)
	}},
	{"endpointslice-controller", func(d deps) (*reconcile.Loop, error) {
		return services.NewEndpointSliceController(d.Client, d.Informers, d.Recorder(services.EndpointSliceComponent))
	}},
	{"endpoint-controller", func(d deps) (*reconcile.Loop, error) {
		podServices, err := services.PodServices(informer.Services(d.Informers).Informer())
		if err != nil {
			return nil, err
		}
		return services.NewEndpointsController(d.Client, d.Informers, d.Recorder(services.EndpointsComponent), podServices)
	}},
	{"endpointslicemirroring-controller", func(d deps) (*reconcile.Loop, error) {
		return services.NewMirroringController(d.Client, d.Informers, d.Recorder(services.MirroringComponent))
	}},
	{"service-controller", func(d deps) (*reconcile.Loop, error) {
		var ranges []netip.Prefix
		for _, family := range d.Nodes {
			ranges = append(ranges, family.Cluster)
		}
		return services.NewLoadBalancerController(d.Client, d.Informers, d.Recorder(services.LoadBalancerComponent), ranges, d.Shadowed)
	}},
	{"cluster-dns-controller", func(d deps) (*reconcile.Loop, error) {
		if len(d.DNS) == 0 {
			return nil, nil
		}
		return services.NewDNSController(d.Client, d.Informers, d.DNS, d.domain())
	}},
	{"replicaset-controller", func(d deps) (*reconcile.Loop, error) {
		return workloads.NewReplicaSetController(d.Client, d.Informers, d.Recorder(workloads.ReplicaSetComponent), d.Clock)
	}},
	{"replication-controller", func(d deps) (*reconcile.Loop, error) {
		return workloads.NewReplicationController(d.Client, d.Informers, d.Recorder(workloads.ReplicationComponent), d.Clock)
	}},
	{"deployment-controller", func(d deps) (*reconcile.Loop, error) {
		return workloads.NewDeploymentController(d.Client, d.Informers, d.Recorder(workloads.DeploymentComponent), d.Clock)
	}},
	{"daemon-set-controller", func(d deps) (*reconcile.Loop, error) {
		return workloads.NewDaemonSetController(d.Client, d.Informers, d.Recorder(workloads.DaemonSetComponent), d.Clock, d.DefaultTemplate)
	}},
	{"statefulset-controller", func(d deps) (*reconcile.Loop, error) {
		return workloads.NewStatefulSetController(d.Client, d.Informers, d.Recorder(workloads.StatefulSetComponent), d.Clock, d.DefaultTemplate)
	}},
	{"job-controller", func(d deps) (*reconcile.Loop, error) {
		return jobs.NewJobController(d.Client, d.Informers, d.Recorder(jobs.JobComponent), d.Clock)
	}},
	{"cronjob-controller", func(d deps) (*reconcile.Loop, error) {
		return jobs.NewCronJobController(d.Client, d.Informers, d.Recorder(jobs.CronJobComponent), d.Clock)
	}},
	{"persistent-volume-binder", func(d deps) (*reconcile.Loop, error) {
		return volumes.NewBinder(d.Client, d.Informers, d.Recorder(volumes.BinderComponent), d.RancherLocalPath)
	}},
	{"expand-controller", func(d deps) (*reconcile.Loop, error) {
		return volumes.NewExpandController(d.Informers, d.Recorder(volumes.ExpandComponent))
	}},
	{"ephemeral-volume-controller", func(d deps) (*reconcile.Loop, error) {
		return volumes.NewEphemeralController(d.Client, d.Informers, d.Recorder(volumes.EphemeralComponent))
	}},
	{"resource-claim-controller", func(d deps) (*reconcile.Loop, error) {
		return devices.NewPodController(d.Client, d.Informers, d.Recorder(devices.ClaimComponent))
	}},
	{"resource-claim-controller", func(d deps) (*reconcile.Loop, error) { return devices.NewClaimController(d.Client, d.Informers) }},
	{"device-taint-eviction-controller", func(d deps) (*reconcile.Loop, error) {
		return devices.NewEvictionController(d.Client, d.Informers, d.Recorder(devices.EvictionComponent), d.Clock)
	}},
	{"attachdetach-controller", func(d deps) (*reconcile.Loop, error) {
		return volumes.NewAttachDetachController(d.Client, d.Informers, d.Recorder(volumes.AttachDetachComponent), d.Clock)
	}},
	{"pvc-protection-controller", func(d deps) (*reconcile.Loop, error) {
		return volumes.NewClaimProtection(d.Client, d.Informers, d.Clock)
	}},
	{"pv-protection-controller", func(d deps) (*reconcile.Loop, error) { return volumes.NewVolumeProtection(d.Client, d.Informers) }},
	{"volumeattributesclass-protection-controller", func(d deps) (*reconcile.Loop, error) {
		return volumes.NewAttributesClassProtection(d.Client, d.Informers)
	}},
	{"horizontal-pod-autoscaler", func(d deps) (*reconcile.Loop, error) {
		return scaling.NewAutoscaler(d.Client, d.Informers, d.Recorder(scaling.AutoscalerComponent), d.Clock)
	}},
	{"ttl-after-finished-controller", func(d deps) (*reconcile.Loop, error) { return jobs.NewTTLController(d.Client, d.Informers, d.Clock) }},
	{"storage-version-migrator-controller", func(d deps) (*reconcile.Loop, error) {
		return objects.NewMigrationController(d.Client, d.Metadata, d.Informers, d.Clock)
	}},
	{"generic-garbage-collector", func(d deps) (*reconcile.Loop, error) {
		return objects.NewGarbageCollector(objects.GarbageConfig{
			Discovery: d.Client.Discovery(), Metadata: d.Metadata, Recorder: d.Recorder(objects.GarbageComponent),
			Shared: cachedInformers(d.Informers, definitions), Storage: d.Storage,
		})
	}},
}

// cached lists the resources that the garbage collector reads from shared informers instead of dedicated watches. This
// is cheaper for these resources: either another component already runs the informer, or the objects are few and small.
var cached = []schema.GroupVersionResource{
	{Version: "v1", Resource: "namespaces"},
	{Version: "v1", Resource: "nodes"},
	{Version: "v1", Resource: "pods"},
	{Version: "v1", Resource: "services"},
	{Version: "v1", Resource: "endpoints"},
	{Version: "v1", Resource: "configmaps"},
	{Version: "v1", Resource: "serviceaccounts"},
	{Version: "v1", Resource: "replicationcontrollers"},
	{Version: "v1", Resource: "persistentvolumeclaims"},
	{Version: "v1", Resource: "persistentvolumes"},
	{Version: "v1", Resource: "resourcequotas"},
	{Group: "policy", Version: "v1", Resource: "poddisruptionbudgets"},
	{Group: "coordination.k8s.io", Version: "v1", Resource: "leases"},
	{Group: "discovery.k8s.io", Version: "v1", Resource: "endpointslices"},
	{Group: "storage.k8s.io", Version: "v1", Resource: "storageclasses"},
	{Group: "storage.k8s.io", Version: "v1", Resource: "volumeattributesclasses"},
	{Group: "storage.k8s.io", Version: "v1", Resource: "volumeattachments"},
	{Group: "storage.k8s.io", Version: "v1", Resource: "csidrivers"},
	{Group: "apps", Version: "v1", Resource: "replicasets"},
	{Group: "apps", Version: "v1", Resource: "deployments"},
	{Group: "apps", Version: "v1", Resource: "daemonsets"},
	{Group: "apps", Version: "v1", Resource: "statefulsets"},
	{Group: "apps", Version: "v1", Resource: "controllerrevisions"},
	{Group: "batch", Version: "v1", Resource: "jobs"},
	{Group: "batch", Version: "v1", Resource: "cronjobs"},
	{Group: "resource.k8s.io", Version: "v1", Resource: "resourceclaims"},
	{Group: "resource.k8s.io", Version: "v1", Resource: "resourceclaimtemplates"},
	{Group: "resource.k8s.io", Version: "v1", Resource: "resourceslices"},
	{Group: "resource.k8s.io", Version: "v1", Resource: "deviceclasses"},
	{Group: "resource.k8s.io", Version: "v1", Resource: "devicetaintrules"},
	{Group: "storage.k8s.io", Version: "v1", Resource: "csinodes"},
	{Group: "storage.k8s.io", Version: "v1", Resource: "csistoragecapacities"},
	{Group: "autoscaling", Version: "v2", Resource: "horizontalpodautoscalers"},
	{Group: "certificates.k8s.io", Version: "v1", Resource: "certificatesigningrequests"},
	{Group: "networking.k8s.io", Version: "v1", Resource: "networkpolicies"},
	{Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "roles"},
	{Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "rolebindings"},
	{Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "clusterroles"},
	{Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "clusterrolebindings"},
	{Group: "admissionregistration.k8s.io", Version: "v1", Resource: "mutatingwebhookconfigurations"},
	{Group: "admissionregistration.k8s.io", Version: "v1", Resource: "validatingwebhookconfigurations"},
	{Group: "admissionregistration.k8s.io", Version: "v1", Resource: "mutatingadmissionpolicies"},
	{Group: "admissionregistration.k8s.io", Version: "v1", Resource: "mutatingadmissionpolicybindings"},
	{Group: "admissionregistration.k8s.io", Version: "v1", Resource: "validatingadmissionpolicies"},
	{Group: "admissionregistration.k8s.io", Version: "v1", Resource: "validatingadmissionpolicybindings"},
	{Group: "flowcontrol.apiserver.k8s.io", Version: "v1", Resource: "flowschemas"},
	{Group: "flowcontrol.apiserver.k8s.io", Version: "v1", Resource: "prioritylevelconfigurations"},
	{Group: "storagemigration.k8s.io", Version: "v1", Resource: "storageversionmigrations"},
	{Version: "v1", Resource: "limitranges"},
	{Group: "networking.k8s.io", Version: "v1", Resource: "ingressclasses"},
	{Group: "networking.k8s.io", Version: "v1", Resource: "ipaddresses"},
	{Group: "networking.k8s.io", Version: "v1", Resource: "servicecidrs"},
	{Group: "node.k8s.io", Version: "v1", Resource: "runtimeclasses"},
	{Group: "scheduling.k8s.io", Version: "v1", Resource: "priorityclasses"},
}

// definitions are large, and a second watch would decode each again. Only the API server's factory has their informer.
var definitions = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

// cachedInformers returns a function that looks up the shared informer of a resource. The function returns nil unless
// the resource is listed in the package variable "cached", or in more.
func cachedInformers(
	factory informer.Factory, more ...schema.GroupVersionResource,
) func(schema.GroupVersionResource) cache.SharedIndexInformer {
	found := map[schema.GroupVersionResource]cache.SharedIndexInformer{}
	for _, r := range append(more, cached...) {
		found[r] = factory.Informer(r)
	}
	return func(r schema.GroupVersionResource) cache.SharedIndexInformer { return found[r] }
}
