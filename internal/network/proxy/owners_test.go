package proxy

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/portowner"
)

// contest is a dual-stack node with a Service at a port that is free on this host.
type contest struct {
	*Proxy
	t       *testing.T
	port    int32
	service *v1.Service
	pods    []*v1.Pod
	socket  net.Listener
	events  *record.FakeRecorder
}

// newContest returns a contest for a load balancer, with a host process that listens in a network such as "tcp4".
func newContest(t *testing.T, network string) *contest {
	socket, err := net.Listen(network, ":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	c := &contest{t: t, socket: socket, port: int32(socket.Addr().(*net.TCPAddr).Port), events: record.NewFakeRecorder(10)}

	c.service = &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "web"}, Spec: v1.ServiceSpec{
		Type: v1.ServiceTypeLoadBalancer, ClusterIP: "10.43.0.5", ClusterIPs: []string{"10.43.0.5", "fd00:43::5"},
		Selector: map[string]string{"app": "web"},
		Ports:    []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: c.port, TargetPort: intstr.FromInt32(8080)}},
	}}
	c.service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "192.0.2.1"}, {IP: "2001:db8::1"}}
	services := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
	if err := services.Add(c.service); err != nil {
		t.Fatal(err)
	}

	c.Proxy = &Proxy{
		config:   Config{Recorder: c.events, Log: slog.Default(), Pods: []netip.Prefix{netip.MustParsePrefix("10.42.0.0/16")}},
		services: corelisters.NewServiceLister(services), slices: cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil),
		podsOn:  func(string) []*v1.Pod { return c.pods },
		node:    Node{Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")}},
		exposed: map[string][]Exposure{}, owners: owners{services: map[string][]portowner.Claim{}},
	}
	return c
}

func (c *contest) addPod(app string) {
	port := v1.ContainerPort{Protocol: v1.ProtocolTCP, HostPort: c.port, ContainerPort: 8080}
	c.pods = append(c.pods, &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: app, Labels: map[string]string{"app": app}},
		Spec:       v1.PodSpec{Containers: []v1.Container{{Ports: []v1.ContainerPort{port}}}},
	})
	c.hostPodsChanged = true
}

// expect syncs, and checks the Service's external addresses and the new events, of which each must contain one text.
func (c *contest) expect(served string, events ...string) {
	c.t.Helper()
	c.updateHostPods()
	for _, key := range c.updateOwners([]string{"a/web"}) {
		c.compile(key)
	}
	c.decideOwners()

	var addrs, got []string
	for _, at := range c.exposed["a/web"] {
		addrs = append(addrs, at.Addr.String())
	}
	slices.Sort(addrs)
	for len(c.events.Events) > 0 {
		got = append(got, <-c.events.Events)
	}
	if strings.Join(addrs, " ") != served || !slices.EqualFunc(got, events, strings.Contains) {
		c.t.Errorf("served at %v with the events %q, want %q and %q", addrs, got, served, events)
	}
}

func TestALoadBalancerLeavesAProcessItsFamiliesEvenWhileItRestarts(t *testing.T) {
	for network, served := range map[string]string{"tcp": "", "tcp4": "2001:db8::1", "tcp6": "192.0.2.1"} {
		c := newContest(t, network)
		c.expect(served, "in use by a host process")
		c.socket.Close()
		c.expect(served)
	}
}

func TestALoadBalancerLeavesAPodItsHostPort(t *testing.T) {
	c := newContest(t, "tcp")
	c.socket.Close()
	c.expect("192.0.2.1 2001:db8::1")
	c.addPod("other")
	c.expect("2001:db8::1", "in use by the host port of other")

	c.pods = nil
	c.addPod("web")
	c.expect("192.0.2.1 2001:db8::1")
}

func TestWhatANodePortHidesIsReported(t *testing.T) {
	c := newContest(t, "tcp4")
	c.service.Spec.Type = v1.ServiceTypeNodePort
	c.service.Spec.Ports[0].NodePort = c.port
	c.expect("0.0.0.0 ::", "hides a host process")
	c.addPod("other")
	c.expect("0.0.0.0 ::", "in use by the node port of web")
}

func TestAReservedPortIsDecidedLikeAnyOther(t *testing.T) {
	c := newContest(t, "tcp") // the socket is the cluster's own
	c.rejections = map[string]string{}
	c.node.Protected.Ports = reservedClaims([]uint16{uint16(c.port)})
	c.addPod("other")
	c.expect("", "RulesRejected")

	losers := map[nodemeta.PortKind]bool{}
	for _, conflict := range c.Conflicts() {
		losers[conflict.Loser.Kind] = true
		if conflict.Owner.Kind != portowner.Reserved {
			t.Errorf("got %+v, want the cluster to own the port", conflict)
		}
	}
	if !losers[nodemeta.LoadBalancer] || !losers[nodemeta.HostPort] {
		t.Errorf("got the losers %v, want the Service and the pod", losers)
	}
}

func TestAHostPortThatHidesAServerOnLoopbackIsReported(t *testing.T) {
	c := newContest(t, "tcp4")
	c.socket.Close()
	socket, err := net.Listen("tcp4", fmt.Sprint("127.0.0.1:", c.port))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()

	c.service.Spec.Type = v1.ServiceTypeClusterIP
	c.addPod("other")
	c.expect("", "hides a host process")
}
