package proatest

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// These limits keep a failure report short, so that a test with thousands of pods finishes quickly and its own message
// is not buried.
const (
	listTimeout = 10 * time.Second
	podsShown   = 5   // per pod state
	linesShown  = 200 // last lines of each command's output
)

// explain logs diagnostics for a failed test: the namespace's events, `proa why` for its pods, and the tail of their
// logs.
func (c *Cluster) explain() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
	defer cancel()
	c.show("kubectl", "events", "--namespace", c.namespace)
	client, err := kubernetes.NewForConfig(c.server.config)
	if err != nil {
		c.t.Log(err)
		return
	}
	pods, err := client.CoreV1().Pods(c.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		c.t.Log(err)
		return
	}
	inState := map[string]int{}
	for _, pod := range pods.Items {
		state := stateOf(&pod)
		if inState[state]++; inState[state] > podsShown {
			continue
		}
		c.show("why", pod.Name, "--namespace", c.namespace, c.server.selection())
		if pod.Status.Phase != v1.PodPending {
			c.show("kubectl", "logs", pod.Name, "--all-containers", "--prefix", "--tail=50", "--namespace", c.namespace)
		}
	}
	for _, state := range slices.Sorted(maps.Keys(inState)) {
		if more := inState[state] - podsShown; more > 0 {
			c.t.Logf("%d more in the state %s", more, state)
		}
	}
}

// stateOf returns a pod's phase with the reasons of its conditions and waiting containers.
func stateOf(pod *v1.Pod) string {
	words := []string{string(pod.Status.Phase)}
	for _, c := range pod.Status.Conditions {
		words = append(words, c.Reason)
	}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if c.State.Waiting != nil {
			words = append(words, c.State.Waiting.Reason)
		}
	}
	return strings.Join(slices.Compact(slices.DeleteFunc(words, func(w string) bool { return w == "" })), ", ")
}

func (c *Cluster) show(args ...string) {
	c.t.Helper()
	out, err := c.server.run(nil, args...)
	if err != nil {
		out = err.Error()
	}
	if lines := slices.Collect(strings.Lines(out)); len(lines) > linesShown {
		out = "…\n" + strings.Join(lines[len(lines)-linesShown:], "")
	}
	if out != "" {
		c.t.Logf("proa %s\n%s", args[0], out)
	}
}
