package scheduler

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"
)

func makeNode(name, cpu string, change ...func(*v1.Node)) *v1.Node {
	n := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"kubernetes.io/hostname": name}}}
	n.Status.Allocatable = v1.ResourceList{
		v1.ResourceCPU: resource.MustParse(cpu), v1.ResourceMemory: resource.MustParse("1Gi"), v1.ResourcePods: resource.MustParse("3"),
	}
	for _, f := range change {
		f(n)
	}
	return n
}

func makePod(name, cpu string, change ...func(*v1.Pod)) *v1.Pod {
	p := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name)}}
	p.Spec.Containers = []v1.Container{{Name: "c"}}
	p.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}
	for _, f := range change {
		f(p)
	}
	return p
}

func on(node string) func(*v1.Pod) { return func(p *v1.Pod) { p.Spec.NodeName = node } }

func withPort(port int32) func(*v1.Pod) {
	return func(p *v1.Pod) {
		p.Spec.Containers[0].Ports = []v1.ContainerPort{{HostPort: port, ContainerPort: 80, Protocol: v1.ProtocolTCP}}
	}
}

func tainted(key string, effect v1.TaintEffect) func(*v1.Node) {
	return func(n *v1.Node) { n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: key, Effect: effect}) }
}

func TestPlace(t *testing.T) {
	selects := func(host string) func(*v1.Pod) {
		return func(p *v1.Pod) { p.Spec.NodeSelector = map[string]string{"kubernetes.io/hostname": host} }
	}
	for name, c := range map[string]struct {
		nodes []*v1.Node
		there []*v1.Pod
		pod   *v1.Pod
		want  string // the node, or the error message
	}{
		"no nodes":        {pod: makePod("p", "1"), want: "no nodes available to schedule pods"},
		"the emptier one": {nodes: []*v1.Node{makeNode("a", "2"), makeNode("b", "2")}, there: []*v1.Pod{makePod("x", "1", on("a"))}, pod: makePod("p", "1"), want: "b"},
		"too large for any node": {
			nodes: []*v1.Node{makeNode("a", "2")}, pod: makePod("p", "3"),
			want: "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling.",
		},
		"full": {
			nodes: []*v1.Node{makeNode("a", "2")}, there: []*v1.Pod{makePod("x", "1500m", on("a"))}, pod: makePod("p", "1"),
			want: "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod.",
		},
		"an ended pod takes nothing": {
			nodes: []*v1.Node{makeNode("a", "2")}, there: []*v1.Pod{makePod("x", "2", on("a"), func(p *v1.Pod) { p.Status.Phase = v1.PodSucceeded })},
			pod: makePod("p", "2"), want: "a",
		},
		"a reason each": {
			nodes: []*v1.Node{
				makeNode("a", "2", func(n *v1.Node) { n.Spec.Unschedulable = true }), makeNode("b", "1"),
				makeNode("c", "2", tainted("k", v1.TaintEffectNoSchedule)),
			},
			pod:  makePod("p", "2"),
			want: "0/3 nodes are available: 1 Insufficient cpu, 1 node(s) had untolerated taint(s), 1 node(s) were unschedulable. preemption: 0/3 nodes are available: 3 Preemption is not helpful for scheduling.",
		},
		"selector":              {nodes: []*v1.Node{makeNode("a", "2"), makeNode("b", "1")}, pod: makePod("p", "1", selects("b")), want: "b"},
		"avoids a soft taint":   {nodes: []*v1.Node{makeNode("a", "4", tainted("k", v1.TaintEffectPreferNoSchedule)), makeNode("b", "1")}, pod: makePod("p", "1"), want: "b"},
		"but takes it if alone": {nodes: []*v1.Node{makeNode("a", "4", tainted("k", v1.TaintEffectPreferNoSchedule))}, pod: makePod("p", "1"), want: "a"},
		"host port taken": {
			nodes: []*v1.Node{makeNode("a", "2")}, there: []*v1.Pod{makePod("x", "1", on("a"), withPort(80))}, pod: makePod("p", "1", withPort(80)),
			want: "0/1 nodes are available: 1 node(s) didn't have free ports for the requested pod ports. preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod.",
		},
		"too many pods": {
			nodes: []*v1.Node{makeNode("a", "9")}, there: []*v1.Pod{makePod("x", "1", on("a")), makePod("y", "1", on("a")), makePod("z", "1", on("a"))}, pod: makePod("p", "1"),
			want: "0/1 nodes are available: 1 Too many pods. preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod.",
		},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := NewCluster()
			for _, n := range c.nodes {
				cluster.SetNode(n)
			}
			for _, p := range c.there {
				cluster.SetPod(p)
			}
			got, fitErr := cluster.Place(PodRequest{Pod: c.pod})
			if fitErr != nil {
				if len(c.nodes) > 0 {
					fitErr.Preempt(nil, 0)
				}
				got = fitErr.Error()
			}
			if got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// A large cluster is searched in the order in which its nodes were added. All of them are used, and reports list them
// by name.
func TestLargeClusterInAnyOrder(t *testing.T) {
	const nodes = 3 * minFeasibleNodes
	cluster := NewCluster()
	for i := range nodes {
		cluster.SetNode(makeNode(fmt.Sprintf("n%03d", i*7%nodes), "1"))
	}
	for i := range nodes {
		pod := makePod(fmt.Sprint("p", i), "1")
		name, fitErr := cluster.Place(PodRequest{Pod: pod})
		if fitErr != nil {
			t.Fatal(fitErr)
		}
		cluster.Assume(newPodInfo(pod), name)
	}
	_, fitErr := cluster.Place(PodRequest{Pod: makePod("more", "1")})
	if fitErr == nil || len(fitErr.refusals()) != nodes {
		t.Fatalf("all nodes must reject the pod: %v", fitErr)
	}
	for i, r := range fitErr.refusals() {
		if want := fmt.Sprintf("n%03d", i); r.Node != want {
			t.Fatalf("rejection %d is of %s, want %s", i, r.Node, want)
		}
	}
}

// For any sequence of pods, no node is given more than it can allocate, and no request remains when all pods are
// removed.
func TestNoNodeIsOverfilled(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cluster := NewCluster()
		for i := range rapid.IntRange(1, 3).Draw(t, "nodes") {
			cluster.SetNode(makeNode(fmt.Sprint("n", i), fmt.Sprint(rapid.IntRange(1, 4).Draw(t, "cpu"))))
		}
		var there []types.UID
		for i := range rapid.IntRange(1, 30).Draw(t, "steps") {
			if len(there) > 0 && rapid.IntRange(0, 2).Draw(t, "remove") == 0 {
				cluster.RemovePod(there[0])
				there = there[1:]
				continue
			}
			pod := makePod(fmt.Sprint("p", i), fmt.Sprintf("%dm", rapid.IntRange(0, 3000).Draw(t, "request")))
			if rapid.Bool().Draw(t, "port") {
				withPort(8080)(pod)
			}
			name, fitErr := cluster.Place(PodRequest{Pod: pod})
			if fitErr != nil {
				continue
			}
			pod.Spec.NodeName = name
			cluster.SetPod(pod)
			cluster.SetPod(pod) // storing a pod twice must not count it twice
			there = append(there, pod.UID)
			for name, n := range cluster.nodes {
				if n.requested.exceedsAny(n.allocatable) {
					t.Fatalf("%s has %+v, and %+v is requested", name, n.allocatable, n.requested)
				}
				if int64(len(n.pods)) > n.maxPods {
					t.Fatalf("%s has %d pods", name, len(n.pods))
				}
			}
		}
		for _, uid := range there {
			cluster.RemovePod(uid)
		}
		for name, n := range cluster.nodes {
			if (quantities{}).exceedsAny(n.requested) || n.requested.exceedsAny(quantities{}) {
				t.Fatalf("%+v stays requested on empty %s", n.requested, name)
			}
		}
	})
}

// volumeScores is a fake PodClaims with a fixed volume score per node.
type volumeScores map[string]int64

func (s volumeScores) Filter(*v1.Node) []Reason            { return nil }
func (s volumeScores) Reserve(string) (Reservation, error) { return nil, nil }
func (s volumeScores) ScoreVolumes(n *v1.Node) int64       { return s[n.Name] }

// deviceScores is a fake PodClaims with a fixed device score per node.
type deviceScores map[string]int64

func (s deviceScores) Filter(*v1.Node) []Reason            { return nil }
func (s deviceScores) Reserve(string) (Reservation, error) { return nil, nil }
func (s deviceScores) ScoreDevices(n *v1.Node) int64       { return s[n.Name] }

func TestClaimsPreferNodes(t *testing.T) {
	for name, test := range map[string]struct {
		claims []PodClaims
		want   string
	}{
		"volumes":                     {[]PodClaims{volumeScores{"a": 10, "b": 90, "c": 60}}, "b"},
		"devices":                     {[]PodClaims{deviceScores{"a": 7, "b": 7, "c": 8}}, "c"},
		"devices count twice as much": {[]PodClaims{volumeScores{"b": 100}, deviceScores{"b": 1, "c": 3}}, "c"},
	} {
		c := NewCluster()
		for _, node := range []string{"a", "b", "c"} {
			c.SetNode(makeNode(node, "2"))
		}
		got, err := c.Place(PodRequest{Pod: makePod("p", "1"), Claims: test.claims})
		if err != nil || got != test.want {
			t.Errorf("%s: it is on %q (%v), not on %s", name, got, err, test.want)
		}
	}
}
