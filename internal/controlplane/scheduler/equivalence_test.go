package scheduler

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"pgregory.net/rapid"
)

// drawPod returns a pod with random labels, requests and constraints.
func drawPod(t *rapid.T, name string) *v1.Pod {
	app := selecting("app", rapid.SampledFrom([]string{"a", "b"}).Draw(t, "selected"))
	if rapid.Bool().Draw(t, "without an exact label") {
		app = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "app", Operator: metav1.LabelSelectorOpNotIn, Values: []string{"a"}}}}
	}
	key := rapid.SampledFrom([]string{"zone", v1.LabelHostname}).Draw(t, "topology key")
	pod := makePod(name, fmt.Sprintf("%dm", rapid.IntRange(0, 500).Draw(t, "cpu")), labeled("app", rapid.SampledFrom([]string{"a", "b"}).Draw(t, "app")))
	pod.Generation = 1
	for _, change := range [][]func(*v1.Pod){
		nil, nil, {spreading(key, 1, app)}, {spreading(key, 1, app, anyway)}, {spreading(key, 2, app, honorTaints)}, {near(key, app)}, {far(key, app)},
		{rather(3, key, app)}, {rather(-3, key, app)}, {nodeSelector("zone", "z1"), spreading(key, 1, app)}, {in("other")},
	}[rapid.IntRange(0, 10).Draw(t, "constraint")] {
		change(pod)
	}
	return pod
}

func defaultSelectorOf(pod *v1.Pod) func() (labels.Selector, bool) {
	return func() (labels.Selector, bool) { return labels.SelectorFromSet(pod.Labels), true }
}

// After any sequence of changes, an incrementally updated equivalence class has the same counts as a new one, and the
// nodes' cached scores are correct.
func TestEquivalenceClassesAreUpToDate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := NewCluster()
		c.SetNamespace("", nil)
		c.SetNamespace("other", map[string]string{"team": "blue"})
		addNode := func(i int) {
			c.SetNode(makeNode(fmt.Sprint("n", i), fmt.Sprint(rapid.IntRange(2, 4).Draw(t, "CPUs")), inZone(fmt.Sprint("z", i%3)), func(n *v1.Node) {
				n.Spec.Unschedulable = i == 4
				if i == 3 {
					tainted("k", v1.TaintEffectNoSchedule)(n)
				}
			}))
		}
		for i := range 4 {
			addNode(i)
		}
		var pods []*v1.Pod
		for i := range rapid.IntRange(1, 40).Draw(t, "steps") {
			step := rapid.IntRange(0, 9).Draw(t, "step")
			switch {
			case step < 6 || len(pods) == 0:
				pod := drawPod(t, fmt.Sprint("p", i))
				info := newPodInfo(pod)
				if name, fitErr := c.Place(PodRequest{Pod: pod, info: info, DefaultSelector: defaultSelectorOf(pod)}); fitErr == nil {
					c.Assume(info, name)
					pod.Spec.NodeName = name
					pods = append(pods, pod)
				}
			case step < 8:
				changed := *rapid.SampledFrom(pods).Draw(t, "changed")
				if step == 6 {
					changed.DeletionTimestamp = &metav1.Time{}
				} else {
					changed.Labels = map[string]string{"app": "b"}
				}
				c.SetPod(&changed)
			case step == 8:
				c.RemovePod(rapid.SampledFrom(pods).Draw(t, "removed").UID)
			default:
				addNode(rapid.IntRange(0, 6).Draw(t, "node"))
			}
		}
		for _, n := range c.existingNodes() {
			if s := n.scored; s.valid && s.score != fitScore(n, s.requests)+balancedAllocation(n, s.requests) {
				t.Fatalf("node %s has the score of an earlier state", n.name)
			}
		}
		for _, class := range c.classes {
			fresh, _ := c.newClass(PodRequest{Pod: class.pod.Pod, DefaultSelector: defaultSelectorOf(class.pod.Pod)})
			for _, n := range c.existingNodes() {
				if got, want := countsOn(class, n), countsOn(fresh, n); got != want {
					t.Fatalf("node %s, pod %s: %s, want %s", n.name, class.pod.Name, got, want)
				}
			}
		}
		for _, pod := range pods {
			c.RemovePod(pod.UID)
		}
		if len(c.podsByLabel)+len(c.podsByTerm) > 0 {
			t.Fatalf("indexes without pods: %v, %v", c.podsByLabel, c.podsByTerm)
		}
	})
}

// countsOn prints what a class has counted for a node's domains.
func countsOn(e *equivalenceClass, n *node) string {
	out := ""
	for _, all := range [][]spreadCounts{e.required.spread, e.preferred} {
		for i := range all {
			out += fmt.Sprint("spread ", all[i].pods.at(n), " of at least ", all[i].minCount(), "; ")
		}
	}
	a := e.required.affinity
	out += fmt.Sprint(a.matches, " matches; ")
	for _, all := range [][]domainCounts{a.matchAffinity, a.matchAntiAffinity} {
		for i := range all {
			out += fmt.Sprint(all[i].at(n), "; ")
		}
	}
	var existing, score int64
	for i := range a.existingAntiAffinity { // in another order, and without those that are 0
		existing += int64(len(a.existingAntiAffinity[i].key)) * a.existingAntiAffinity[i].at(n)
	}
	for i := range e.affinity {
		score += e.affinity[i].at(n)
	}
	return out + fmt.Sprint(existing, " against; score ", score)
}

// The fast computation of requests gives the same result as the general one.
func TestSimpleRequests(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pod := &v1.Pod{}
		for i := range rapid.IntRange(0, 3).Draw(t, "containers") {
			c := makePod("", fmt.Sprintf("%dm", rapid.IntRange(0, 999).Draw(t, "cpu"))).Spec.Containers[0]
			c.Name = fmt.Sprint(i)
			for _, name := range []v1.ResourceName{v1.ResourceMemory, v1.ResourceEphemeralStorage, "example.com/gpu"} {
				if rapid.Bool().Draw(t, string(name)) {
					c.Resources.Requests[name] = *defaultRequests.Memory()
				}
			}
			if rapid.Bool().Draw(t, "without CPU") {
				delete(c.Resources.Requests, v1.ResourceCPU)
			}
			pod.Spec.Containers = append(pod.Spec.Containers, c)
		}
		requests, nonZero := simpleRequests(pod)
		wantRequests, wantNonZero := generalRequests(pod)
		if got, want := fmt.Sprint(requests, nonZero), fmt.Sprint(wantRequests, wantNonZero); got != want {
			t.Fatalf("%s, want %s", got, want)
		}
	})
}
