package withdraw

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	discoverylisters "k8s.io/client-go/listers/discovery/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/endpointslice/util"

	"github.com/proa-project/proa/internal/kube/fake"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/standing"
)

const controllerDelay = time.Second

// situation is a cluster of the nodes "self" and "other", with a pod on each.
type situation struct {
	otherIsLocal, otherIsSilent, otherRecovers, onlyReplica, noAPI, noController bool
}

func cacheOf(objects ...any) cache.Indexer {
	c := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
	for _, o := range objects {
		_ = c.Add(o)
	}
	return c
}

func (s situation) config() Config {
	ready := v1.NodeStatus{Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue}}}
	self := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "self"}, Status: ready}
	other := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "other"}, Status: ready}
	if s.otherIsLocal {
		other.Labels = map[string]string{nodemeta.LocalNode: "true"}
	}
	if s.otherRecovers {
		self.Labels = map[string]string{nodemeta.ControlPlaneRole: ""}
		self.Annotations = map[string]string{standing.ReportAnnotation: "other=recovering"}
	}

	meta := metav1.ObjectMeta{Namespace: "d", Name: "web", Labels: map[string]string{discovery.LabelServiceName: "web"}}
	pod := &v1.Pod{ObjectMeta: meta, Spec: v1.PodSpec{NodeName: "self"}}
	pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}
	slice := &discovery.EndpointSlice{ObjectMeta: meta, Endpoints: []discovery.Endpoint{
		{NodeName: new("self"), TargetRef: &v1.ObjectReference{}},
		{NodeName: new("other"), TargetRef: &v1.ObjectReference{}, Conditions: discovery.EndpointConditions{Ready: new(!s.onlyReplica)}},
	}}

	nodes, slices := cacheOf(self, other), cacheOf(slice)
	return Config{
		Node: "self", Client: fake.NewClientset(pod), Log: slog.New(slog.DiscardHandler),
		Nodes: corelisters.NewNodeLister(nodes), Slices: discoverylisters.NewEndpointSliceLister(slices),
		Pods:     corelisters.NewPodLister(cacheOf(pod)),
		Services: corelisters.NewServiceLister(cacheOf(&v1.Service{ObjectMeta: meta, Spec: v1.ServiceSpec{Selector: meta.Labels}})),
		IsSilent: func(string) bool { return s.otherIsSilent },
		Annotate: func(key, value string) {
			if s.noAPI {
				return
			}
			metav1.SetMetaDataAnnotation(&self.ObjectMeta, key, value)
			if !s.noController {
				withdrawn := slice.DeepCopy()
				withdrawn.Endpoints[0].Conditions.Ready = new(false)
				time.AfterFunc(controllerDelay-time.Millisecond, func() { _ = slices.Update(withdrawn) })
			}
		},
	}
}

func TestAStopWaitsOnlyForTrafficThatCanMove(t *testing.T) {
	for s, want := range map[situation]struct {
		wait     time.Duration
		reported bool
	}{
		{}:                                       {controllerDelay + settleTime, true},
		{noController: true}:                     {controllerTimeout + settleTime, true},
		{noAPI: true}:                            {apiTimeout, false},
		{onlyReplica: true}:                      {0, true},
		{onlyReplica: true, otherRecovers: true}: {controllerDelay + settleTime, true},
		{otherIsSilent: true}:                    {0, false},
		{otherIsLocal: true}:                     {0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := s.config()
			w := New(c)
			began := time.Now()
			w.Begin(t.Context())
			w.Begin(t.Context())
			if got := time.Since(began); got != want.wait {
				t.Errorf("%+v: waited for %v, want %v", s, got, want.wait)
			}

			w.Finish(t.Context())
			pod, err := c.Client.CoreV1().Pods("d").Get(t.Context(), "web", metav1.GetOptions{})
			if err != nil || util.IsPodReady(pod) == want.reported {
				t.Errorf("%+v: got %v, %v; want it to be reported as not ready: %v", s, pod.Status.Conditions, err, want.reported)
			}
		})
	}
}

func TestALocalNodeWithdrawsAfterItsServer(t *testing.T) {
	node := func(name string) *v1.Node {
		n := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}
		n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue}}
		return n
	}
	local, server, other := node("local"), node("server"), node("other")
	local.Labels = map[string]string{nodemeta.LocalNode: "true"}
	expect := func(want bool, situation string, nodes ...*v1.Node) {
		if got := otherHostServes("local", nodes, func(string) bool { return false }); got != want {
			t.Errorf("%s: got %v, want %v", situation, got, want)
		}
	}

	expect(false, "one host", local, server)
	server.Annotations = map[string]string{standing.StopAnnotation: standing.StopNotice(server)}
	expect(true, "its server stops", local, server, other)
	other.Annotations = server.Annotations
	expect(false, "all hosts stop", local, server, other)
}
