package addons

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	appsconfig "k8s.io/client-go/applyconfigurations/apps/v1"
	coreconfig "k8s.io/client-go/applyconfigurations/core/v1"
	metaconfig "k8s.io/client-go/applyconfigurations/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"

	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// spreadAnnotation marks the ingress addon's Deployment as one that follows the number of servers.
	spreadAnnotation = "proa.dev/replica-per-server"
	// spreadManager never forces its fields, so whoever sets one of them takes the placement over.
	spreadManager = "proa-ingress-placement"
	spreadPause   = time.Second
)

// SpreadIngress returns a loop that gives the ingress addon one replica on each server. The addon is not a DaemonSet, because
// users patch and scale its Deployment.
func SpreadIngress(client kubernetes.Interface, shared informer.Factory, log *slog.Logger) func(context.Context) error {
	namespace, name, _ := strings.Cut(IngressService, "/") // the Deployment has the Service's name
	deployments, nodes := informer.Deployments(shared), informer.Nodes(shared)
	synced := []cache.DoneChecker{deployments.Informer().HasSyncedChecker(), nodes.Informer().HasSyncedChecker()}

	return func(ctx context.Context) error {
		var done *appsv1.Deployment
		var doneReplicas int32
		for ok := cache.WaitFor(ctx, "", synced...); ok; ok = pace.Sleep(ctx, spreadPause) {
			d, err := deployments.Lister().Deployments(namespace).Get(name)
			if err != nil || d.Annotations[spreadAnnotation] != "true" {
				continue
			}
			all, _ := nodes.Lister().List(labels.Everything()) // an in-memory lister never fails
			replicas := serverReplicas(&d.Spec.Template.Spec, all)
			if done != nil && done.UID == d.UID && done.Generation == d.Generation && replicas == doneReplicas {
				continue
			}

			_, err = client.AppsV1().Deployments(namespace).Apply(ctx, spread(d, replicas), metav1.ApplyOptions{FieldManager: spreadManager})
			if err == nil || apierrors.IsConflict(err) {
				done = d
				doneReplicas = replicas
			} else if ctx.Err() == nil {
				log.Warn("Failed to run the ingress addon on all servers, will retry", "err", err)
			}
		}
		return nil
	}
}

// serverReplicas returns the number of servers that accept the pod, or 0 if replicas could not share its state. Servers
// that are down or cordoned count, so that their replica waits for them.
func serverReplicas(pod *v1.PodSpec, nodes []*v1.Node) (replicas int32) {
	hasState := func(v v1.Volume) bool { return v.PersistentVolumeClaim != nil || v.HostPath != nil }
	isACME := func(arg string) bool { return strings.HasPrefix(strings.ToLower(arg), "--certificatesresolvers.") }
	usesACME := func(c v1.Container) bool { return slices.ContainsFunc(c.Args, isACME) }
	if pod.NodeName != "" || slices.ContainsFunc(pod.Volumes, hasState) || slices.ContainsFunc(pod.Containers, usesACME) {
		return 0
	}

	isLasting := func(t *v1.Taint) bool {
		return t.Effect != v1.TaintEffectPreferNoSchedule && !strings.HasPrefix(t.Key, "node.kubernetes.io/")
	}
	for _, n := range nodes {
		_, isServer := n.Labels[nodemeta.ControlPlaneRole]
		if !isServer || !labels.SelectorFromSet(pod.NodeSelector).Matches(labels.Set(n.Labels)) {
			continue
		}
		if _, repelled := scheduling.FindMatchingUntoleratedTaint(klog.Background(), n.Spec.Taints, pod.Tolerations, isLasting, true); !repelled {
			replicas++
		}
	}
	return replicas
}

// spread returns the fields that place the replicas. A single replica needs none, and may run on an agent.
func spread(d *appsv1.Deployment, replicas int32) *appsconfig.DeploymentApplyConfiguration {
	config := appsconfig.Deployment(d.Name, d.Namespace).WithUID(d.UID)
	if replicas < 2 {
		return config
	}

	isServer := coreconfig.NodeSelectorRequirement().WithKey(nodemeta.ControlPlaneRole).WithOperator(v1.NodeSelectorOpExists)
	onServers := coreconfig.NodeAffinity().WithRequiredDuringSchedulingIgnoredDuringExecution(
		coreconfig.NodeSelector().WithNodeSelectorTerms(coreconfig.NodeSelectorTerm().WithMatchExpressions(isServer)))
	// Unlike anti-affinity, this lets a rollout start a server's new pod before it stops the old one.
	evenly := coreconfig.TopologySpreadConstraint().
		WithTopologyKey(v1.LabelHostname).WithMaxSkew(1).WithWhenUnsatisfiable(v1.DoNotSchedule).
		WithLabelSelector(metaconfig.LabelSelector().WithMatchLabels(d.Spec.Selector.MatchLabels)).
		WithMatchLabelKeys(appsv1.DefaultDeploymentUniqueLabelKey)

	pod := coreconfig.PodSpec().WithAffinity(coreconfig.Affinity().WithNodeAffinity(onServers)).WithTopologySpreadConstraints(evenly)
	return config.WithSpec(appsconfig.DeploymentSpec().WithReplicas(replicas).WithTemplate(coreconfig.PodTemplateSpec().WithSpec(pod)))
}
