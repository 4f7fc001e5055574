package template

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/stored"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/notice"
)

const noticeDelay = 2 * time.Second

// awaited is the set of pods that a copied cluster waits for: those that were Ready in the source cluster.
type awaited map[types.UID]awaitedPod

type awaitedPod struct {
	Endpoints int  `json:"endpoints"` // the number of ready endpoints that the pod had in the template
	Moved     bool `json:"moved"`     // the pod ran on a node that the copy lacks, and may not fit on the others
	NoData    bool `json:"noData"`    // the copy lacks one of its volumes
	NoImages  bool `json:"noImages"`  // the copy got no images, because it is from a backup

	Name types.NamespacedName `json:"name,omitzero"`
	// Workload identifies the controller, whose other pods may replace this one. It is empty for a bare pod.
	Workload string `json:"workload,omitempty"`
	// Required is set if the pod or a replacement must exist.
	Required bool `json:"required,omitempty"`
}

// awaitedFile returns the file that lists the pods to wait for after a cluster is copied. It stays after a failed wait, so
// that the same command fails again.
func awaitedFile(l layout.Layout) string { return filepath.Join(l.Node(), "template-pods.json") }

func (a awaited) save(l layout.Layout) error {
	data, err := json.Marshal(a)
	if err != nil {
		return err
	}
	return os.WriteFile(awaitedFile(l), data, 0o600)
}

func readyPods(all objects, kept nodes, fromBackup bool) awaited {
	a, endpoints := awaited{}, map[types.UID]int{}
	for slice := range each[*discoveryv1.EndpointSlice](all) {
		countEndpoints(endpoints, slice)
	}
	held := map[string]bool{}
	for claim := range each[*v1.PersistentVolumeClaim](all) {
		held[claim.Namespace+"/"+claim.Name] = missingdata.Reason(claim) != ""
	}

	for pod := range each[*v1.Pod](all) {
		lacksData := slices.ContainsFunc(pods.ClaimNames(pod), func(name string) bool { return held[pod.Namespace+"/"+name] })
		if hasCondition(pod, v1.PodReady, v1.ConditionTrue) {
			moved := !kept.has(pod.Spec.NodeName)
			a[pod.UID] = awaitedPod{
				Endpoints: endpoints[pod.UID], Moved: moved, NoData: lacksData, NoImages: fromBackup,
				Name: nameOf(pod), Workload: workloadOf(pod), Required: isRequired(pod, moved),
			}
		}
	}
	return a
}

func nameOf(pod *v1.Pod) types.NamespacedName {
	return types.NamespacedName{Namespace: pod.Namespace, Name: pod.Name}
}

// workloadOf is the same for all ReplicaSets of a Deployment, so that a rollout replaces pods.
func workloadOf(pod *v1.Pod) string {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil {
		return ""
	}
	name := strings.TrimSuffix(owner.Name, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey])
	return pod.Namespace + "/" + owner.Kind + "/" + name
}

// isRequired is false for the pods that may disappear from a healthy copy: those that are terminating, those of Jobs, which
// finish, mirror pods, and those that belong to a node that the copy lacks.
func isRequired(pod *v1.Pod, moved bool) bool {
	kind := ptr.Deref(metav1.GetControllerOfNoCopy(pod), metav1.OwnerReference{}).Kind
	_, isMirror := pod.Annotations[v1.MirrorPodAnnotationKey]
	leavesWithNode := moved && kind == "DaemonSet"
	return pod.DeletionTimestamp == nil && kind != "Job" && !isMirror && !leavesWithNode
}

// match returns what is expected of each existing pod. A pod of the same workload, preferably a Ready one, stands in for one
// that is gone or terminating. The required pods without a replacement are missing.
func (a awaited) match(existing []*v1.Pod, endpoints map[types.UID]int) (matched awaited, missing []awaitedPod) {
	matched = awaited{}
	spare := map[string][]*v1.Pod{}
	for _, pod := range existing {
		switch want, isAwaited := a[pod.UID]; {
		case pod.DeletionTimestamp != nil:
		case isAwaited:
			matched[pod.UID] = want
		case workloadOf(pod) != "" && !pods.IsTerminal(pod):
			spare[workloadOf(pod)] = append(spare[workloadOf(pod)], pod)
		}
	}

	for _, uid := range slices.Sorted(maps.Keys(a)) {
		want := a[uid]
		if _, exists := matched[uid]; exists || !want.Required {
			continue
		}
		candidates := spare[want.Workload]
		if len(candidates) == 0 {
			missing = append(missing, want)
			continue
		}
		i := max(0, slices.IndexFunc(candidates, func(pod *v1.Pod) bool { return want.isMetBy(pod, endpoints) }))
		matched[candidates[i].UID] = want
		spare[want.Workload] = slices.Delete(candidates, i, i+1)
	}
	return matched, missing
}

func (want awaitedPod) isMetBy(pod *v1.Pod, endpoints map[types.UID]int) bool {
	return hasCondition(pod, v1.PodReady, v1.ConditionTrue) && endpoints[pod.UID] >= want.Endpoints
}

func countEndpoints(counts map[types.UID]int, slice *discoveryv1.EndpointSlice) {
	for _, e := range slice.Endpoints {
		if stored.IsPod(e.TargetRef) && ptr.Deref(e.Conditions.Ready, true) {
			counts[e.TargetRef.UID]++
		}
	}
}

func hasCondition(pod *v1.Pod, kind v1.PodConditionType, status v1.ConditionStatus) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == kind && c.Status == status })
}

// lacksImage reports whether one of the pod's images cannot be pulled.
func lacksImage(pod *v1.Pod) bool {
	return slices.ContainsFunc(slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses), func(s v1.ContainerStatus) bool {
		return s.State.Waiting != nil && slices.Contains([]string{"ImagePullBackOff", "ErrImageNeverPull"}, s.State.Waiting.Reason)
	})
}

// unready has the awaited pods that are not Ready, or are missing from their Services' endpoints.
type unready struct {
	starting []types.NamespacedName
	failed   []types.NamespacedName // will never be Ready
	excused  []types.NamespacedName // lack what a copy does not get
}

// wait is the rules of one call of AwaitPods.
type wait struct {
	pods    awaited
	timeout time.Duration
	strict  bool // no pod is excused
	// importsLater is set if the user has had no way to provide the images that a backup lacks, and can still do so.
	importsLater bool
}

func (w wait) classify(pods []*v1.Pod, endpointSlices []*discoveryv1.EndpointSlice) (u unready) {
	endpoints := map[types.UID]int{}
	for _, slice := range endpointSlices {
		countEndpoints(endpoints, slice)
	}

	matched, missing := w.pods.match(pods, endpoints)
	for _, want := range missing {
		if !w.strict && want.NoData {
			u.excused = append(u.excused, want.Name)
		} else if want.Workload == "" {
			u.failed = append(u.failed, want.Name)
		} else {
			u.starting = append(u.starting, want.Name)
		}
	}

	for _, pod := range pods {
		want, isAwaited := matched[pod.UID]
		isReady := want.isMetBy(pod, endpoints)
		lacksNode := want.Moved && hasCondition(pod, v1.PodScheduled, v1.ConditionFalse)
		awaitsImport := want.NoImages && w.importsLater && lacksImage(pod)

		switch name := nameOf(pod); {
		case !isAwaited || isReady || pod.Status.Phase == v1.PodSucceeded:
		case !w.strict && (want.NoData || lacksNode || awaitsImport):
			u.excused = append(u.excused, name)
		case want.NoData || pod.Status.Phase == v1.PodFailed:
			u.failed = append(u.failed, name)
		default:
			u.starting = append(u.starting, name)
		}
	}
	return u
}

// NotReadyError means that a copy lacks pods that were Ready in its template.
type NotReadyError struct {
	Pods    []types.NamespacedName
	timeout time.Duration // zero if the pods have failed
}

func (e *NotReadyError) Error() string {
	if e.timeout == 0 {
		return "these pods were Ready in the template, but cannot start in the copy: " + listPods(e.Pods)
	}
	return fmt.Sprintf("these pods were Ready in the template, but are not in the copy after %s (--from-timeout): %s",
		e.timeout, listPods(e.Pods))
}

func listPods(pods []types.NamespacedName) string {
	var names []string
	for _, pod := range pods {
		names = append(names, pod.String())
	}
	return list(names)
}

// AwaitPods waits for the pods of a newly copied cluster; for any other cluster it returns immediately. Each pod that
// was Ready in the source cluster must become Ready and appear in its Services' endpoints, so that webhooks work.
// Otherwise the error is a *NotReadyError.
func AwaitPods(ctx context.Context, progress notice.Func, c config.Config) error {
	file := awaitedFile(c.Layout)
	if c.Template.From == "" || c.Template.Timeout == 0 || !fspath.Exists(file) {
		return fspath.RemoveIfExists(file)
	}
	w := wait{timeout: c.Template.Timeout, strict: c.Template.Strict, importsLater: !c.Ephemeral && len(c.Images) == 0}
	if err := atomicfile.ReadJSON(file, &w.pods); err != nil {
		return err
	}
	client, err := kubeconfig.UnthrottledClient(c.Layout.Kubeconfig())
	if err != nil {
		return err
	}

	excused, err := w.run(ctx, progress, client)
	if err != nil {
		return err
	}
	if len(excused) > 0 {
		progress.Warnf("these pods were Ready in the template, but the copy lacks their node, volume or image: %s. "+
			"See `proa why%s -n NAMESPACE POD`", listPods(excused), datadir.Flag(c.Layout.Data))
	}
	return fspath.RemoveIfExists(file)
}

func (w wait) run(ctx context.Context, progress notice.Func, client kubernetes.Interface) (excused []types.NamespacedName, err error) {
	factory := informers.NewSharedInformerFactory(client, 0)
	defer factory.Shutdown()
	watching, stop := context.WithTimeout(ctx, w.timeout)
	defer stop()

	pods, endpoints := factory.Core().V1().Pods(), factory.Discovery().V1().EndpointSlices()
	changed := make(chan struct{}, 1)
	signal := func(any) {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	handler := cache.ResourceEventHandlerFuncs{AddFunc: signal, DeleteFunc: signal, UpdateFunc: func(_, o any) { signal(o) }}
	for _, informer := range []cache.SharedIndexInformer{pods.Informer(), endpoints.Informer()} {
		if _, err := informer.AddEventHandler(handler); err != nil {
			return nil, err
		}
	}
	factory.StartWithContext(watching)
	if err := factory.WaitForCacheSyncWithContext(watching).AsError(); err != nil {
		return nil, fmt.Errorf("list the copy's pods within %s (--from-timeout): %w", w.timeout, err)
	}

	for slow := time.After(noticeDelay); ; {
		allPods, _ := pods.Lister().List(labels.Everything()) // a cache does not fail
		allEndpoints, _ := endpoints.Lister().List(labels.Everything())
		u := w.classify(allPods, allEndpoints)
		switch {
		case len(u.failed) > 0:
			return nil, &NotReadyError{Pods: u.failed}
		case len(u.starting) == 0:
			return u.excused, nil
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case watching.Err() != nil:
			return nil, &NotReadyError{Pods: u.starting, timeout: w.timeout}
		}

		select {
		case <-changed:
		case <-watching.Done():
		case <-slow:
			progress.Stagef("Waiting for pods to become Ready: %s", listPods(u.starting))
		}
	}
}
