package scheduler

import (
	"fmt"
	"math"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"pgregory.net/rapid"

	"github.com/proa-project/proa/internal/kube/boundarytest"
)

// drawRequests returns a pod with boundary requests of memory, and their exact sum.
func drawRequests(t *rapid.T, name string) (p *v1.Pod, sum resource.Quantity) {
	p = makePod(name, "0")
	for _, q := range rapid.SliceOfN(boundarytest.Quantity(), 1, 3).Draw(t, name) {
		p.Spec.Containers = append(p.Spec.Containers, v1.Container{Resources: v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceMemory: q}}})
		sum.Add(q)
	}
	if rapid.Bool().Draw(t, "init container") { // takes the general computation
		p.Spec.InitContainers = []v1.Container{{}}
	}
	return p, sum
}

func TestRequestsNeverOverflow(t *testing.T) {
	boundarytest.Check(t, func(t *rapid.T) {
		c, n := NewCluster(), makeNode("n", "1")
		c.SetNode(n)
		other, both := drawRequests(t, "other")
		pod, own := drawRequests(t, "pod")
		both.Add(own)
		check := func(requested resource.Quantity) {
			boundarytest.Bounded(t, func() {
				if node, _ := c.Place(PodRequest{Pod: pod}); (node != "") != (requested.Cmp(*n.Status.Allocatable.Memory()) <= 0) {
					t.Fatalf("placed on %q with %s requested", node, &requested)
				}
			})
		}
		other.Spec.NodeName = "n"
		c.SetPod(other)
		check(both)
		c.RemovePod(other.UID)
		check(own)
	})
}

func TestASaturatedNodeRecoversItsExactSum(t *testing.T) {
	c := NewCluster()
	c.SetNode(makeNode("n", "2"))
	c.SetPod(makePod("small", "1", on("n")))
	c.SetPod(makePod("huge", "10P", on("n")))
	c.RemovePod("huge")
	if got := c.nodes["n"].requested.cpu; got != 1000 {
		t.Errorf("%d millicores requested, want 1000", got)
	}
}

func TestSpreadConstraintsCostLinearlyAndAreForgotten(t *testing.T) {
	c := NewCluster()
	c.SetNode(makeNode("n", "2"))
	boundarytest.Linear(t, 200, func(n int) func() {
		p := makePod("p", "1")
		for i := range n {
			p.Spec.TopologySpreadConstraints = append(p.Spec.TopologySpreadConstraints, v1.TopologySpreadConstraint{
				TopologyKey: fmt.Sprint(n, "-", i), MaxSkew: math.MaxInt32, WhenUnsatisfiable: v1.DoNotSchedule,
			})
		}
		return func() { c.Place(PodRequest{Pod: p}) }
	})
	if node, _ := c.Place(PodRequest{Pod: makePod("next", "1")}); node != "n" || len(c.topologies) > maxTopologies {
		t.Errorf("placed on %q with %d topologies", node, len(c.topologies))
	}
}

func TestABurstDoesNotDelayOtherNamespaces(t *testing.T) {
	q := NewQueue()
	for i := range 10 * podsPerRound {
		q.Set(makePod(fmt.Sprint(i), "1"), false)
	}
	q.Set(makePod("late", "1", func(p *v1.Pod) { p.Namespace = "other" }), false)
	for i := range podsPerRound {
		p, _ := q.Pop(time.Time{})
		if p.Name == "late" {
			return
		}
		if p.Name != fmt.Sprint(i) {
			t.Fatalf("pod %s is at position %d of its namespace", p.Name, i)
		}
	}
	t.Error("the other namespace waits for more than a round")
}
