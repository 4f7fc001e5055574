package apiserver

import (
	"context"
	"io"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	nodev1 "k8s.io/api/node/v1"
	resourceapi "k8s.io/api/resource/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/initializer"
	"k8s.io/apiserver/pkg/admission/plugin/namespace/lifecycle"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	"github.com/proa-project/proa/internal/controlplane/apiserver/admit"
	"github.com/proa-project/proa/internal/controlplane/apiserver/objects"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/quota"
)

// admission returns the admission chain for all writes, in upstream's order: the built-in plugins, then user-defined CEL
// policies and webhooks, and ResourceQuota last.
func (s *Server) admission(a authorizer.Authorizer) (admission.Interface, error) {
	namespaces, err := s.namespaceLifecycle()
	if err != nil {
		return nil, err
	}
	limits := func(ctx context.Context, namespace string) ([]*corev1.LimitRange, error) {
		return list[*corev1.LimitRange](ctx, s, "limitranges", namespace)
	}
	accounts := func(ctx context.Context, namespace, name string) (*corev1.ServiceAccount, error) {
		return s.lookup.ServiceAccount(ctx, namespace, name)
	}
	priorities := func(ctx context.Context) ([]*schedulingv1.PriorityClass, error) {
		return list[*schedulingv1.PriorityClass](ctx, s, "priorityclasses.scheduling.k8s.io", "")
	}
	latestNamespace := func(ctx context.Context, name string) (*corev1.Namespace, error) {
		return objects.GetLatest[*corev1.Namespace](ctx, s.stores["namespaces"], "", name) // bypass the cache: the namespace may have just been labeled
	}
	security, err := admit.NewPodSecurity(getter[*corev1.Namespace](s, "namespaces"),
		func(ctx context.Context, namespace string) ([]*corev1.Pod, error) {
			return list[*corev1.Pod](ctx, s, "pods", namespace)
		})
	if err != nil {
		return nil, err
	}
	policies, err := s.policyPlugins(a)
	if err != nil {
		return nil, err
	}
	quotas, err := s.quotaPlugin()
	if err != nil {
		return nil, err
	}
	chain := append(append([]admission.Interface{
		namespaces,
		admit.PodLimitRanger(limits),
		admit.ClaimLimitRanger(limits),
		admit.ServiceAccount(accounts),
		admit.ServiceAccountToken(admit.TokenSecrets{Account: accounts, Sign: s.issuer.Legacy, CA: s.rootCA}),
		admit.NewNodeRestriction(s.nodeObjects(a)),
		admit.TaintNewNodes(),
		security,
		admit.Priority(getter[*schedulingv1.PriorityClass](s, "priorityclasses.scheduling.k8s.io"), priorities),
		admit.SingleDefaultPriorityClass(priorities),
		admit.ProtectSystemPriorityClasses(),
		admit.DefaultTolerationSeconds(),
		admit.ClaimResize(getter[*storagev1.StorageClass](s, "storageclasses.storage.k8s.io")),
		admit.ProtectClaimsInUse(),
		admit.ProtectVolumesInUse(),
		admit.ProtectVolumeAttributesClassesInUse(),
		admit.DeclaredFeatures(getter[*corev1.Node](s, "nodes"), newEffectiveVersion().BinaryVersion()),
		admit.PodResize(getter[*corev1.Node](s, "nodes")),
		admit.NewPodTopologyLabels(s.informedNode()),
		admit.RuntimeClass(getter[*nodev1.RuntimeClass](s, "runtimeclasses.node.k8s.io")),
		admit.ClaimAdminAccess(latestNamespace),
		admit.ClaimTemplateAdminAccess(latestNamespace),
		admit.AllocationAdminAccess(latestNamespace),
		admit.ClaimStatus(a),
		admit.PolicyParams{Authorizer: a, Policy: s.storedPolicy, Resource: s.resourceOfKind},
		admit.PodCertificateSigning(a),
		admit.CertificateApproval(a),
		admit.CertificateSigning(a),
		admit.ClusterTrustBundleAttest(a),
		admit.CertificateSubjectRestriction(),
		admit.DefaultIngressClass(lister[*networkingv1.IngressClass](s, "ingressclasses.networking.k8s.io")),
		admit.DefaultStorageClass(lister[*storagev1.StorageClass](s, "storageclasses.storage.k8s.io")),
	}, policies...), quotas)
	return withReinvocation(admission.NewChainHandler(slices.DeleteFunc(chain, func(p admission.Interface) bool {
		named, ok := p.(interface{ PluginName() string })
		return ok && slices.Contains(s.config.DisabledAdmission, named.PluginName())
	})...))
}

// withReinvocation wraps the admission chain so that mutating plugins run again after a webhook or policy changes the
// object. For example, an injected sidecar then gets the service account token mount and default limits too.
func withReinvocation(chain admission.Interface) (admission.Interface, error) {
	// Register the whole chain as one plugin, because k8s.io/apiserver reinvokes only registered plugins.
	const name = "chain"
	plugins := admission.NewPlugins()
	plugins.Register(name, func(io.Reader) (admission.Interface, error) { return chain, nil })
	noConfig, err := admission.ReadAdmissionConfiguration(nil, "", nil)
	if err != nil {
		return nil, err
	}
	return plugins.NewFromPlugins([]string{name}, noConfig, admission.PluginInitializers{}, nil)
}

// informedNode returns a getter that reads a node from the informer cache shared with the scheduler, which is cheaper
// than a storage read. It falls back to storage on a cache miss.
func (s *Server) informedNode() func(context.Context, string) (*corev1.Node, error) {
	nodes, stored := informer.Nodes(s.Informers()).Lister(), getter[*corev1.Node](s, "nodes")
	return func(ctx context.Context, name string) (*corev1.Node, error) {
		if node, err := nodes.Get(name); err == nil {
			return node, nil
		}
		return stored(ctx, name)
	}
}

// quotaPlugin returns the ResourceQuota plugin. It is the last of the chain, so that a request that another plugin
// rejects is not counted.
func (s *Server) quotaPlugin() (admission.Interface, error) {
	plugin, counts, err := admit.ResourceQuota(time.Now, quota.ResourceClaims{
		Classes: func() ([]*resourceapi.DeviceClass, error) {
			return list[*resourceapi.DeviceClass](context.Background(), s, "deviceclasses.resource.k8s.io", "")
		},
		Claims: func(namespace string) ([]*resourceapi.ResourceClaim, error) {
			return list[*resourceapi.ResourceClaim](context.Background(), s, "resourceclaims.resource.k8s.io", namespace)
		},
		Pod: func(namespace, name string) (*corev1.Pod, error) {
			return namespaced[*corev1.Pod](s, "pods")(context.Background(), namespace, name)
		},
		Now: time.Now,
	})
	if err != nil {
		return nil, err
	}
	initializer.New(s.client, nil, s.informers, nil, nil, nil, s.stopped, nil).Initialize(plugin)
	plugin.SetQuotaConfiguration(counts)
	return plugin, plugin.ValidateInitialization()
}

// namespaceLifecycle rejects the creation of objects in a namespace that does not exist or is being deleted.
func (s *Server) namespaceLifecycle() (admission.Interface, error) {
	l, err := lifecycle.NewLifecycle(sets.New(metav1.NamespaceDefault, metav1.NamespaceSystem, metav1.NamespacePublic))
	if err != nil {
		return nil, err
	}
	initializer.New(s.client, nil, s.informers, nil, nil, nil, nil, nil).Initialize(l)
	return l, l.ValidateInitialization()
}

// list returns the objects of a resource from the server's storage. Do not call list or the helpers below before New has
// returned, because the stores are created after the admission chain.
func list[T runtime.Object](ctx context.Context, s *Server, resource, namespace string) ([]T, error) {
	return objects.List[T](ctx, s.stores[resource], namespace)
}

func lister[T runtime.Object](s *Server, resource string) func(context.Context) ([]T, error) {
	return func(ctx context.Context) ([]T, error) { return list[T](ctx, s, resource, "") }
}

func getter[T runtime.Object](s *Server, resource string) func(context.Context, string) (T, error) {
	return func(ctx context.Context, name string) (T, error) {
		return objects.Get[T](ctx, s.stores[resource], "", name)
	}
}

func namespaced[T runtime.Object](s *Server, resource string) func(context.Context, string, string) (T, error) {
	return func(ctx context.Context, namespace, name string) (T, error) {
		return objects.Get[T](ctx, s.stores[resource], namespace, name)
	}
}
