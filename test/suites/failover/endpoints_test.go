package failover

import (
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/site"
)

// endpointLimit is how long EndpointSlices may lag, which Ingress controllers go by.
const endpointLimit = 5 * time.Second

// database has the pod db-0 on one node. It has a DNS name, and is the only endpoint of the Service "primary".
const database = `apiVersion: v1
kind: Service
metadata: {name: db}
spec: {clusterIP: None, selector: {app: db}}
---
apiVersion: v1
kind: Service
metadata: {name: primary}
spec: {selector: {role: primary}, ports: [{port: 8080}]}
---
apiVersion: v1
kind: Pod
metadata: {name: db-0, labels: {app: db, role: primary}}
spec: {nodeName: %s, hostname: db-0, subdomain: db, containers: [{name: db, image: proa.dev/quickstart, imagePullPolicy: Never}]}
---
apiVersion: v1
kind: Pod
metadata: {name: db-1, labels: {app: db}}
spec: {nodeName: %s, hostname: db-1, subdomain: db, containers: [{name: db, image: proa.dev/quickstart, imagePullPolicy: Never}]}
`

func TestOnlyTrafficLeavesAnUnpluggedHost(t *testing.T) {
	for _, r := range roles {
		t.Run(r.name, func(t *testing.T) {
			s := newScene(t)
			victim := r.pick(s)
			others := s.others(victim)
			api, observer := s.api(others[0]), others[len(others)-1]
			s.apply(fmt.Sprintf(database, victim.Name, others[0].Name))
			want := map[string]string{"web": "m1 m2 m3 m4", "primary": victim.Name, "db": sorted(victim, others[0])}
			s.awaitEndpoints(api, site.CommandTimeout, want)
			s.serviceClients(victim)
			toPrimary := s.dial(observer, s.clusterIP("primary")+":8080")
			toAPI := s.connectToAPI(observer)

			began := time.Now()
			s.Check(victim.Drop(100, 100))
			want["web"] = sorted(others...)
			s.awaitEndpoints(api, endpointLimit, want)
			s.Note("EndpointSlices have followed after %.2f s; load %s", time.Since(began).Seconds(), load())

			if resets := countResets(toAPI); victim.Server != (resets > 0) || resets == len(toAPI) {
				t.Errorf("%d of %d connections to the API were reset, want only those to %s", resets, len(toAPI), victim.Name)
			}
			s.expectUndisturbed(api, victim)

			// The host returns several times, too briefly to get traffic.
			version := s.sliceVersion(api)
			for range 3 {
				s.Check(victim.Heal())
				s.watch(3 * time.Second)
				s.Check(victim.Drop(100, 100))
				s.watch(3 * time.Second)
			}
			if s.sliceVersion(api) != version {
				t.Error("the EndpointSlice has changed while the host flapped")
			}

			s.Check(victim.Heal())
			s.awaitEndpoints(api, time.Minute, map[string]string{"web": "m1 m2 m3 m4"})
			if countResets([]net.Conn{toPrimary}) > 0 {
				t.Error("the connection to a Service without other endpoints was reset")
			}
		})
	}
}

func sorted(hosts ...*site.Host) string {
	var names []string
	for _, h := range hosts {
		names = append(names, h.Name)
	}
	return strings.Join(slices.Sorted(slices.Values(names)), " ")
}

// awaitEndpoints waits until each Service has its ready endpoints on the given nodes.
func (s *scene) awaitEndpoints(api kubernetes.Interface, limit time.Duration, want map[string]string) {
	s.Helper()
	waittest.Retry(s, limit, "the EndpointSlices follow", func() error {
		// A read from the cache does not wait for an election.
		all, err := api.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).List(s.Context(), metav1.ListOptions{ResourceVersion: "0"})
		if err != nil {
			return err
		}

		got := map[string]string{}
		for _, slice := range all.Items {
			name := slice.Labels["kubernetes.io/service-name"]
			if _, wanted := want[name]; !wanted {
				continue
			}
			nodes := strings.Fields(got[name])
			for _, e := range slice.Endpoints {
				if *e.Conditions.Ready {
					nodes = append(nodes, *e.NodeName)
				}
			}
			got[name] = strings.Join(slices.Sorted(slices.Values(nodes)), " ")
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}

func (s *scene) sliceVersion(api kubernetes.Interface) string {
	only := metav1.ListOptions{ResourceVersion: "0", LabelSelector: "kubernetes.io/service-name=web"}
	all, err := api.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).List(s.Context(), only)
	s.Check(err)
	return all.Items[0].ResourceVersion
}

// expectUndisturbed checks that the host's Node and its database are still Ready.
func (s *scene) expectUndisturbed(api kubernetes.Interface, h *site.Host) {
	s.Helper()
	node, err := api.CoreV1().Nodes().Get(s.Context(), h.Name, metav1.GetOptions{})
	s.Check(err)
	if !nodemeta.IsReady(node) || len(node.Spec.Taints) > 0 {
		s.Errorf("got %v and %v, want a Ready node without taints", node.Status.Conditions, node.Spec.Taints)
	}

	pod, err := api.CoreV1().Pods(metav1.NamespaceDefault).Get(s.Context(), "db-0", metav1.GetOptions{})
	s.Check(err)
	if slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool { return c.Status != v1.ConditionTrue }) {
		s.Errorf("got %v, want a Ready pod", pod.Status.Conditions)
	}
}

func (s *scene) dial(from *site.Host, addr string) net.Conn {
	conn, err := from.Dial(s.Context(), "tcp", addr)
	s.Check(err)
	s.Cleanup(func() { conn.Close() })
	return conn
}

// connectToAPI returns idle connections through the Service "kubernetes", enough to reach every server.
func (s *scene) connectToAPI(from *site.Host) (conns []net.Conn) {
	addr := s.clusterIP("kubernetes") + ":443"
	for range 40 {
		conn := tls.Client(s.dial(from, addr), &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // it sends nothing
		s.Check(conn.HandshakeContext(s.Context()))
		conns = append(conns, conn)
	}
	return conns
}

// countResets returns how many connections have been reset.
func countResets(conns []net.Conn) (resets int) {
	for _, conn := range conns {
		_ = conn.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
		if _, err := conn.Read(make([]byte, 1)); errors.Is(err, syscall.ECONNRESET) {
			resets++
		}
	}
	return resets
}
