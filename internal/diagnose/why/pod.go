package why

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/diagnose/why/cause"
	"github.com/proa-project/proa/internal/diagnose/why/explain"
	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/sys/redact"
)

// schedulerLease is the scheduler's leader election lease. Its holder identity is the leader's node name.
const schedulerLease = "kube-scheduler"

var errNoPod = errors.New("not found")

// Pod returns reports for the current and recently deleted pods named by arg, or an error if there are none.
func Pod(ctx context.Context, a *connect.Cluster, namespace, arg string) ([]*explain.Report, error) {
	reports, err := podReports(ctx, a, namespace, arg, false)
	if named, _ := ParsePodName(namespace, arg); named != namespace && errors.Is(err, errNoPod) {
		err = fmt.Errorf("%w. %q was read as a namespace; for a workload, name one of its pods", err, named)
	}
	return reports, err
}

func podReports(ctx context.Context, a *connect.Cluster, namespace, arg string, waiting bool) ([]*explain.Report, error) {
	if err := identify(ctx, a); err != nil {
		return nil, err
	}

	namespace, name := ParsePodName(namespace, arg)
	reports, err := collect(ctx, a, namespace, name)
	if err != nil {
		return nil, err
	}
	if len(reports) == 0 {
		if err := a.RequireAPI(); err != nil {
			return nil, fmt.Errorf("pod %s/%s is not on this node; %w", namespace, name, err)
		}
		if a.Foreign() {
			return nil, fmt.Errorf("pod %s/%s %w", namespace, name, errNoPod)
		}
		return nil, fmt.Errorf("pod %s/%s %w; the history of a deleted pod is kept for an hour", namespace, name, errNoPod)
	}

	complete(ctx, a, reports, waiting)
	return redact.Copy(reports), nil
}

// PodFromAPI is like Pod, but returns a NotFound status error if there is no such pod.
func PodFromAPI(ctx context.Context, cluster *connect.Cluster, namespace, name string) (any, error) {
	reports, err := Pod(ctx, cluster, namespace, "pod/"+name)
	if errors.Is(err, errNoPod) {
		err = apierrors.NewNotFound(v1.Resource("pods"), name)
	}
	return reports, err
}

// complete computes the findings of each report. If the API server is reachable, it also looks for causes in other
// objects.
func complete(ctx context.Context, a *connect.Cluster, reports []*explain.Report, waiting bool) {
	bounded, cancel := context.WithTimeout(ctx, cmp.Or(a.RequestTimeout, connect.Timeout))
	defer cancel()
	current := reports[0]
	addEvidence(bounded, a, a.API, current)
	for _, report := range reports {
		if e := report.Explanation; report.Pod == nil && a.API != nil {
			report.Observed = readObserved(bounded, a.API, observation.Pod{Namespace: e.Namespace, Name: e.Name, UID: e.UID})
		}
		report.Find()
	}
	if current.Pod == nil {
		return
	}
	timeout := connect.Timeout
	if a.LocalNode == nil || len(current.Observed.Observations) > 0 { // the API server is known to respond
		timeout = requestTimeout(a)
	}
	bounded, cancel = context.WithTimeout(ctx, timeout) // only for discovery: each later read has its own
	defer cancel()
	s, err := newSession(bounded, a)
	if err != nil {
		current.Unchecked = append(current.Unchecked, explain.Unchecked{What: []string{"other objects"}, Because: "no access to the API"})
		return
	}

	s.snapshot.Waiting = waiting
	current.Pod.SetGroupVersionKind(v1.SchemeGroupVersion.WithKind("Pod"))
	findings, needs := settle(ctx, s, func(snapshot *cause.Snapshot) ([]explain.Finding, cause.Needs) {
		return cause.Pod(snapshot, current)
	})
	current.Findings, current.Checked = findings, evidenceOf(current)
	current.Unchecked = s.unchecked(needs, current.Pod.Namespace).include(current.Unchecked).list()
}

// evidenceOf names what a pod's findings are based on.
func evidenceOf(report *explain.Report) []string {
	checked := []string{"the pod's status"}
	if len(report.Logs) > 0 {
		checked = append(checked, "the logs of "+explain.Count(len(report.Logs), "container"))
	}
	if report.Explanation != nil {
		checked = append(checked, "its node's records")
	}
	return checked
}

// collect queries the API server, the scheduler and the nodes about the named pod, including pods of that name deleted
// in the last hour. It skips remote nodes that are unreachable or that the user may not query.
func collect(ctx context.Context, a *connect.Cluster, namespace, name string) ([]*explain.Report, error) {
	pod, err := getPod(ctx, a, namespace, name)
	if err != nil {
		return nil, err
	}
	if a.Foreign() {
		if pod == nil {
			return nil, nil
		}
		pod.ManagedFields = nil
		return []*explain.Report{{Pod: pod, Evidence: explain.Evidence{StatusOnly: true}}}, nil
	}

	var found []control.Explanation
	if a.LocalNode != nil {
		if found, err = a.LocalNode.Why(ctx, namespace, name); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, connect.Timeout)
	defer cancel()
	others, errs := connect.OnNodes(otherNodes(ctx, a, pod), func(node string) ([]control.Explanation, error) { return a.Node(node).Why(ctx, namespace, name) })
	reports := matchObject(pod, append(found, slices.Concat(others...)...))
	if err := cmp.Or(errs...); pod != nil && err != nil {
		gap := explain.Unchecked{What: []string{"details from node " + pod.Spec.NodeName}, Because: describe(err)}
		if apierrors.IsForbidden(err) {
			gap.Because = "they require get on nodes/proxy"
		}
		reports[0].StatusOnly, reports[0].Unchecked = true, []explain.Unchecked{gap}
	}
	if pod != nil && pod.Spec.NodeName == "" {
		reports[0].Nodes = rejectingNodes(ctx, a, namespace, name)
		addTaints(ctx, a, pod, reports[0].Nodes)
	}
	return reports, nil
}

// getPod returns the pod from the API server or, if that is unavailable, from the local node. It returns nil if the pod
// does not exist.
func getPod(ctx context.Context, a *connect.Cluster, namespace, name string) (*v1.Pod, error) {
	if a.API == nil {
		return a.LocalNode.Pod(ctx, namespace, name)
	}
	bounded, cancel := context.WithTimeout(ctx, cmp.Or(a.RequestTimeout, connect.Timeout))
	defer cancel()
	pod, err := a.API.CoreV1().Pods(namespace).Get(bounded, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil && a.LocalNode != nil {
		if own, _ := a.LocalNode.Pod(ctx, namespace, name); own != nil {
			return own, nil
		}
	}
	return pod, err
}

// otherNodes returns the remote nodes to query about a pod: its assigned node, or all nodes if the pod was deleted.
func otherNodes(ctx context.Context, a *connect.Cluster, pod *v1.Pod) (names []string) {
	switch {
	case a.API == nil:
	case pod == nil:
		names, _ = a.NodeNames(ctx) // on error, fall back to the local node alone
	case pod.Spec.NodeName != "":
		names = []string{pod.Spec.NodeName}
	}
	return slices.DeleteFunc(names, func(n string) bool { return n == a.LocalStatus.Node })
}

// rejectingNodes asks the scheduler why an unscheduled pod does not fit on each node. Errors are ignored, because the
// PodScheduled condition also summarizes the reasons.
func rejectingNodes(ctx context.Context, a *connect.Cluster, namespace, name string) (nodes []explain.Node) {
	lease, err := a.API.CoordinationV1().Leases(metav1.NamespaceSystem).Get(ctx, schedulerLease, metav1.GetOptions{})
	if err != nil || lease.Spec.HolderIdentity == nil || *lease.Spec.HolderIdentity == "" {
		return nil
	}
	rejections, _ := a.Node(*lease.Spec.HolderIdentity).Rejections(ctx, namespace, name)
	for _, r := range rejections {
		nodes = append(nodes, explain.Node{Name: r.Node, Reasons: r.Reasons})
	}
	return nodes
}

// addTaints looks up the taints that the pod does not tolerate, which the scheduler's reasons do not name.
func addTaints(ctx context.Context, a *connect.Cluster, pod *v1.Pod, nodes []explain.Node) {
	if len(nodes) == 0 {
		return
	}
	list, err := connect.ListAll(ctx, a.API.CoreV1().Nodes().List)
	if err != nil {
		return // ignore the error: the taints are only an optional detail
	}
	taints := map[string][]v1.Taint{}
	for i := range list.Items {
		taints[list.Items[i].Name] = cause.Untolerated(&pod.Spec, &list.Items[i])
	}
	for i := range nodes {
		nodes[i].Taints = taints[nodes[i].Name]
	}
}

// matchObject joins the pod's API object with the nodes' explanations, by UID. A mirror pod is matched by the static
// pod's UID in its annotation.
func matchObject(pod *v1.Pod, found []control.Explanation) []*explain.Report {
	var reports []*explain.Report
	if pod != nil {
		pod.ManagedFields = nil
		reports = append(reports, &explain.Report{Pod: pod})
	}
	for i := range found {
		e := &found[i]
		if pod != nil && e.GoneAt.IsZero() && (e.UID == string(pod.UID) || e.UID == pod.Annotations[v1.MirrorPodAnnotationKey]) {
			reports[0].Explanation = e
			continue
		}
		reports = append(reports, &explain.Report{Explanation: e})
	}
	return reports
}
