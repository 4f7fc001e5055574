package failover

import (
	"fmt"
	"testing"
	"time"

	"github.com/proa-project/proa/test/lib/harness"
	"github.com/proa-project/proa/test/lib/requests"
	"github.com/proa-project/proa/test/lib/site"
	"github.com/proa-project/proa/test/lib/suite"
)

// The firewall appears while the cluster runs, drops all ICMP first, and admits only the servers' ports.
func TestBehindAFirewall(t *testing.T) {
	const firewall = `sh -ec 'echo 1 >/proc/sys/net/ipv4/icmp_echo_ignore_all; nft "table inet filter {
	chain raw { type filter hook prerouting priority raw; meta l4proto icmp drop; }
	chain input {
		type filter hook input priority filter; policy drop
		ct state invalid drop; iif lo accept; ct state established,related accept; tcp dport { 2380, 6443, 30080 } accept
	}
}"'`
	s := newScene(t)
	clients := s.serviceClients(s.Agent)
	s.play(event{"firewall", harmless, false, func(s *scene, _ *site.Host) func() {
		for _, h := range s.Members() {
			s.Must(h, firewall)
		}
		return func() {}
	}}, s.Agent, serviceLimit, clients...)
	s.play(unplugged, s.Agent, serviceLimit, clients...)
}

// One other node has this release, so EndpointSlices do not follow, and its own rules must do.
func TestAmongThePreviousRelease(t *testing.T) {
	s := &scene{site.New(t, suite.PreviousBinary())}
	s.create()
	observer, victim := s.Agent, s.leader()
	s.ReplaceBinary(harness.Binary(t), observer)
	c := s.client("the cluster IP", observer.Dial, "http://"+s.clusterIP("web")+"/", "")

	// The observer's rules also hold while its proa is dead, and when it has started again.
	s.play(event{"unplugged", outage, true, func(s *scene, h *site.Host) func() {
		undo := unplugged.run(s, h)
		s.watch(serviceLimit)
		restart := kill(s, observer)
		s.watch(time.Second)
		restart()
		return undo
	}}, victim, serviceLimit, c)
}

func TestAServerAndAnAgent(t *testing.T) {
	s := &scene{site.New(t, harness.Binary(t))}
	server, agent := s.Servers[0], s.Agent
	s.Must(server, "proa up")
	s.Started(server)
	s.Must(agent, s.JoinCommand(agent))
	s.apply(requests.Workload)
	api, url := s.api(server), "http://"+s.clusterIP("web")+"/"
	s.awaitEndpoints(api, site.CommandTimeout, map[string]string{"web": "m1 m4"})
	s.watch(time.Second) // for the proxies, and a first probe

	// Each side keeps its own pod. EndpointSlices go by the server.
	began := time.Now()
	clients := []*requests.Client{requests.Start(t.Context(), server.Dial, url, ""), requests.Start(t.Context(), agent.Dial, url, "")}
	s.Check(agent.Drop(100, 100))
	s.awaitEndpoints(api, endpointLimit, map[string]string{"web": "m1"})
	s.watch(serviceLimit)
	s.Check(agent.Heal())
	s.awaitEndpoints(api, time.Minute, map[string]string{"web": "m1 m4"})
	for _, c := range clients {
		if failed := c.Since(began).Failed(); failed.Span(began) > serviceLimit {
			t.Errorf("a request has failed %v, want none after %v", failed[len(failed)-1], serviceLimit)
		}
	}

	// Without the API, the agent stops all the same.
	s.Must(server, fmt.Sprint("kill -STOP ", s.PID(server)))
	s.Must(agent, "timeout 30 proa down")
}

func TestAHostThatIsPurgedLeavesItsServicesFirst(t *testing.T) {
	s := newScene(t)
	clients := s.serviceClients(s.Agent)
	began := time.Now()
	s.Must(s.Agent, "proa down --purge")
	s.watch(serviceLimit)
	s.expectNoFailure(began, clients...)
}

// `proa node stop` imitates a failure.
func TestALocalNodeIsStopped(t *testing.T) {
	s := &scene{site.New(t, harness.Binary(t))}
	server := s.Servers[0]
	s.Must(server, "proa up")
	s.Must(server, "proa node add second")
	s.apply(requests.Workload)
	s.awaitEndpoints(s.api(server), site.CommandTimeout, map[string]string{"web": "m1 second"})
	s.watch(time.Second) // for the proxy

	c := &client{requests.Start(t.Context(), server.Dial, "http://"+s.clusterIP("web")+"/", ""), "the cluster IP"}
	s.Must(server, "proa node stop second")
	stopped := time.Now()
	s.watch(2 * serviceLimit)
	s.expectNoFailure(stopped.Add(serviceLimit), c)
}
