package selective

import (
	"encoding/json"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	v1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/stored"
)

// makeCopy moves the items to another namespace with new UIDs, and removes what they would take from the original.
func makeCopy(items []*item, to *v1.Namespace) (err error) {
	uids := map[types.UID]types.UID{}
	for _, it := range items {
		uids[it.GetUID()] = derivedUID(to.UID, it.GetUID())
	}
	for _, it := range items {
		if it.Object, _, err = replaceUIDs(it.Object, uids); err != nil {
			return err
		}
		it.SetNamespace(to.Name)
		if reason := separate(it); reason != "" && !it.isOmitted {
			it.omit("is left out, because " + reason)
		}
	}
	return nil
}

// routeGroups are the API groups whose objects claim host names or ports.
var routeGroups = []string{
	"gateway.networking.k8s.io", "gateway.networking.x-k8s.io", "traefik.io", "traefik.containo.us", "projectcontour.io", "k8s.nginx.org",
	"networking.istio.io", "externaldns.k8s.io",
}

// installers are the kinds that manage objects in a namespace that they name. Deleting one deletes those.
var installers = []string{
	"Application.argoproj.io", "ApplicationSet.argoproj.io", "HelmChart.helm.cattle.io", "HelmRelease.helm.toolkit.fluxcd.io",
	"Kustomization.kustomize.toolkit.fluxcd.io",
}

const takesHosts = "it would take the original's hosts"

// separate returns why the copy cannot have an object, or "".
func separate(it *item) (reason string) {
	if _, isClaim := it.Object.(*v1.PersistentVolumeClaim); it.GetDeletionTimestamp() != nil && !isClaim {
		return "its finalizers would clean up after the original"
	}

	switch o := it.Object.(type) {
	case *v1.Event, *certificatesv1.PodCertificateRequest:
		it.omit("")
	case *networkingv1.Ingress:
		return takesHosts
	case *unstructured.Unstructured:
		if kind := o.GroupVersionKind().GroupKind(); slices.Contains(routeGroups, kind.Group) {
			return takesHosts
		} else if slices.Contains(installers, kind.String()) {
			return "it would manage the original's objects"
		}
	case *v1.Secret:
		if o.Type == "helm.sh/release.v1" {
			return "Helm would manage the original's objects through it"
		}
	case *v1.Service:
		makeInternal(it, o)
	case *rbacv1.RoleBinding:
		for i := range o.Subjects {
			moveSubject(&o.Subjects[i], it.saved.GetNamespace(), o.Namespace)
		}
	case *appsv1.ControllerRevision:
		return separateRevision(it, o)
	case *batchv1.CronJob:
		suspend(it, &o.Spec.Suspend)
		for i := range o.Status.Active {
			o.Status.Active[i].Namespace = o.Namespace
		}
	case *batchv1.Job:
		if !hasEnded(o) {
			suspend(it, &o.Spec.Suspend)
		}
	case *v1.Pod:
		switch owner := metav1.GetControllerOf(o); {
		case owner == nil || pods.IsTerminal(o):
		case !scheme.Scheme.Recognizes(schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind)):
			return "its operator creates it again for this namespace" // its spec may name the original's
		case owner.Kind == "Job":
			return "its Job is suspended"
		}
	}

	if spec := stored.PodSpec(it.Object); spec != nil {
		return separatePods(it, spec)
	}
	return ""
}

func hasEnded(job *batchv1.Job) bool {
	return slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
		return c.Status == v1.ConditionTrue && (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed)
	})
}

func suspend(it *item, field **bool) {
	if *field == nil || !**field {
		*field = new(true)
		it.note("is suspended")
	}
}

// makeInternal also leaves the cluster IPs to the original, which may be restored later.
func makeInternal(it *item, service *v1.Service) {
	spec := &service.Spec
	if spec.ClusterIP != v1.ClusterIPNone {
		spec.ClusterIP = ""
		spec.ClusterIPs = nil
	}
	isExposed := spec.Type == v1.ServiceTypeNodePort || spec.Type == v1.ServiceTypeLoadBalancer
	if !isExposed && len(spec.ExternalIPs) == 0 {
		return
	}

	it.note("has no address or port outside the cluster")
	if isExposed {
		spec.Type = v1.ServiceTypeClusterIP
	}
	for i := range spec.Ports {
		spec.Ports[i].NodePort = 0
	}
	spec.HealthCheckNodePort = 0
	spec.ExternalIPs = nil
	spec.ExternalTrafficPolicy = ""
	spec.LoadBalancerIP = ""
	spec.LoadBalancerClass = nil
	spec.LoadBalancerSourceRanges = nil
	spec.AllocateLoadBalancerNodePorts = nil
	service.Status = v1.ServiceStatus{}

	const ofBalancer = "service.kubernetes.io/load-balancer-cleanup"
	service.Finalizers = slices.DeleteFunc(service.Finalizers, func(f string) bool { return f == ofBalancer })
}

func moveSubject(subject *rbacv1.Subject, from, to string) {
	switch namespace, account, _ := serviceaccount.SplitUsername(subject.Name); {
	case subject.Namespace == from:
		subject.Namespace = to
	case subject.Kind == rbacv1.UserKind && namespace == from:
		subject.Name = serviceaccount.MakeUsername(to, account)
	case subject.Kind == rbacv1.GroupKind && subject.Name == serviceaccount.MakeNamespaceGroupName(from):
		subject.Name = serviceaccount.MakeNamespaceGroupName(to)
	}
}

func separatePods(it *item, spec *v1.PodSpec) (reason string) {
	if spec.HostNetwork {
		return "no NetworkPolicy applies in the host's network"
	}
	if shared := stored.WrittenOutside(spec); len(shared) > 0 {
		return "it would write to the original's files in the volume " + shared[0]
	}

	var hadPorts bool
	for _, container := range slices.Concat(spec.InitContainers, spec.Containers) {
		for i := range container.Ports {
			port := &container.Ports[i]
			hadPorts = hadPorts || port.HostPort != 0
			port.HostPort = 0
			port.HostIP = ""
		}
	}
	if hadPorts {
		it.note("has no host ports")
	}
	return ""
}

// separateRevision treats the template in a revision like its workload's, because held replicas are created from it.
func separateRevision(it *item, revision *appsv1.ControllerRevision) (reason string) {
	var patch struct {
		Spec struct {
			Template struct {
				v1.PodTemplateSpec
				Directive string `json:"$patch,omitempty"`
			} `json:"template"`
		} `json:"spec"`
	}
	if json.Unmarshal(revision.Data.Raw, &patch) != nil { // it is an operator's
		return ""
	}
	if reason = separatePods(it, &patch.Spec.Template.Spec); len(it.changes) > 0 {
		// Controllers compare revisions that have sorted keys.
		var sorted any
		data, _ := json.Marshal(patch) // it has come from JSON
		_ = json.Unmarshal(data, &sorted)
		revision.Data.Raw, _ = json.Marshal(sorted)
	}
	return reason
}
