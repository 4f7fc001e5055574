package node

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestAdmissionDoesNotUseStaleNode(t *testing.T) {
	tainted, unlabeled, small, current := testNode.DeepCopy(), testNode.DeepCopy(), testNode.DeepCopy(), testNode.DeepCopy()
	for _, n := range []*v1.Node{tainted, small, current} {
		n.Labels = map[string]string{"disk": "ssd"}
	}
	tainted.Spec.Taints = []v1.Taint{{Key: "drain", Effect: v1.TaintEffectNoExecute}}
	small.Status.Allocatable[v1.ResourceCPU] = resource.MustParse("10m")
	for name, c := range map[string]struct {
		cached, stored *v1.Node
		scheduled      bool
		want           v1.PodPhase
	}{
		"taint removed":  {tainted, current, true, v1.PodRunning},
		"label added":    {unlabeled, current, true, v1.PodRunning},
		"capacity added": {small, current, true, v1.PodRunning},
		"taint added":    {current, tainted, false, v1.PodFailed},
		"label removed":  {current, unlabeled, false, v1.PodFailed},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.configure = func(cfg *Config) { cfg.Node = func() *v1.Node { return c.cached } }
			if _, err := f.client.CoreV1().Nodes().Create(t.Context(), c.stored, metav1.CreateOptions{}); err != nil {
				t.Fatal(err)
			}
			f.start()
			p := pod("web", v1.Container{Name: "app", Resources: resourcesOf(1)})
			p.Spec.NodeSelector = current.Labels
			if c.scheduled {
				p.Status.Conditions = []v1.PodCondition{{Type: v1.PodScheduled, Status: v1.ConditionTrue}}
			}
			f.create(p)
			f.eventually(string(c.want), func() bool { return f.get("web").Status.Phase == c.want })
		})
	}
}
