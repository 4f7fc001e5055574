package scheduler

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"pgregory.net/rapid"
)

// schedulingResult formats the full scheduling result for a pod.
func schedulingResult(c *Cluster, pod *v1.Pod, budgets []*policyv1.PodDisruptionBudget) string {
	name, fitErr := c.Place(PodRequest{Pod: pod})
	if fitErr == nil {
		return name
	}
	found, nomination := fitErr.Preempt(budgets, 0)
	resp := fmt.Sprint(fitErr.Error(), fitErr.FailedFilters(), fitErr.refusals(), nomination)
	if found != nil {
		for _, victim := range found.Victims {
			resp += " " + victim.Name
		}
	}
	return resp
}

// After any changes, a result from the cached rejections equals that of a full search.
func TestRejectionsAreUpToDate(t *testing.T) {
	nodeNames := rapid.SampledFrom([]string{"a", "b", "c"})
	podNames := rapid.SampledFrom([]string{"p", "q", "r", "s", "t", "u", "v"})
	changes := rapid.SampledFrom([]func(*v1.Pod){
		priority(2), priority(9), withPort(80), needingCPU("1"), needingCPU("4"), labeled("app", web), far("zone", selecting()), spreading("zone", 1, selecting()),
	})
	rapid.Check(t, func(t *rapid.T) {
		c := NewCluster()
		c.SetNamespace("", nil)
		for _, name := range []string{"a", "b", "c"} {
			c.SetNode(makeNode(name, "4", inZone("z")))
			for i := range 2 {
				c.SetPod(makePod(fmt.Sprint(name, i), "2", on(name), priority(1), labeled("app", name), func(p *v1.Pod) { p.Generation = 1 }))
			}
		}
		var budgets []*policyv1.PodDisruptionBudget
		var next []func(*v1.Pod) // what the next pods are like
		incoming := func(t *rapid.T) *v1.Pod {
			return makePod(podNames.Draw(t, "name"), "2", append([]func(*v1.Pod){priority(5)}, next...)...)
		}
		existing := func(t *rapid.T) *v1.Pod {
			if p := c.nodes[nodeNames.Draw(t, "of node")]; p != nil && len(p.pods) > 0 {
				return rapid.SampledFrom(p.pods).Draw(t, "pod").DeepCopy()
			}
			t.Skip()
			return nil
		}
		t.Repeat(map[string]func(*rapid.T){
			"other pods come": func(t *rapid.T) { next = rapid.SliceOfN(changes, 0, 1).Draw(t, "change") },
			"add pod": func(t *rapid.T) {
				c.SetPod(makePod("on-"+podNames.Draw(t, "name"), "2", on(nodeNames.Draw(t, "node")), changes.Draw(t, "change")))
			},
			"remove pod": func(t *rapid.T) { c.RemovePod(existing(t).UID) },
			"start pod": func(t *rapid.T) {
				pod := existing(t)
				startedAt(rapid.Int64Range(1, 9).Draw(t, "minute"))(pod)
				c.SetPod(pod)
			},
			"nominate":       func(t *rapid.T) { c.Nominate(incoming(t), nodeNames.Draw(t, "node")) },
			"end nomination": func(t *rapid.T) { c.Nominate(incoming(t), "") },
			"set node": func(t *rapid.T) {
				c.SetNode(makeNode(nodeNames.Draw(t, "node"), fmt.Sprint(rapid.IntRange(1, 6).Draw(t, "CPUs")), inZone("z")))
			},
			"remove node": func(t *rapid.T) { c.RemoveNode(nodeNames.Draw(t, "node")) },
			"set budget": func(t *rapid.T) {
				budgets = []*policyv1.PodDisruptionBudget{budget(0, "app", nodeNames.Draw(t, "protected"))}
			},
			"": func(t *rapid.T) {
				pod := incoming(t)
				got := schedulingResult(c, pod, budgets)
				kept := c.rejections
				c.rejections = nil
				if want := schedulingResult(c, pod, budgets); got != want {
					t.Fatalf("%s, want %s", got, want)
				}
				c.rejections = kept
			},
		})
	})
}
