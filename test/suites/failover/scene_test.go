package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/network/liveness"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/test/lib/harness"
	"github.com/proa-project/proa/test/lib/requests"
	"github.com/proa-project/proa/test/lib/site"
)

// scene is a site that runs requests.Workload.
type scene struct{ *site.Site }

func newScene(t *testing.T, upFlags ...string) *scene {
	t.Helper()
	s := &scene{site.New(t, harness.Binary(t))}
	s.create(upFlags...)
	return s
}

func (s *scene) create(upFlags ...string) {
	s.Helper()
	s.Create(upFlags...)
	s.apply(requests.Workload)
	s.Must(s.Servers[0], "kubectl wait daemonset/web --for=jsonpath={.status.numberReady}=4 --timeout=3m")
	s.AwaitOutput(s.Servers[0], "proa status", "1 may fail")
	if verdicts := s.verdicts(); len(verdicts) > 0 {
		s.Errorf("hosts were taken for dead while they joined:\n%s", strings.Join(verdicts, ""))
	}
}

func (s *scene) apply(manifest string) {
	s.Helper()
	s.Check(os.WriteFile(s.Lab.Path(filepath.Join(s.Lab.Shared(), "manifest.yaml")), []byte(manifest), 0o600))
	s.Retry(s.Servers[0], "kubectl apply -f manifest.yaml")
}

// api returns a client of a server.
func (s *scene) api(server *site.Host) kubernetes.Interface {
	client, err := server.Client()
	s.Check(err)
	return client
}

// others returns all hosts but one. The first is a server.
func (s *scene) others(h *site.Host) []*site.Host {
	return slices.DeleteFunc(slices.Clone(s.Members()), func(other *site.Host) bool { return other == h })
}

// watch lets the clients run for a while.
func (s *scene) watch(d time.Duration) { pace.Sleep(s.Context(), d) }

// verdicts returns the lines in which the hosts have logged that they take another for dead.
func (s *scene) verdicts() (lines []string) {
	for _, h := range s.Members() {
		log, err := os.ReadFile(s.File(h, "log/proa.log"))
		s.Check(err)
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, liveness.SilentMessage) {
				lines = append(lines, h.Name+": "+line)
			}
		}
	}
	return lines
}

// role selects the host to which an event happens.
type role struct {
	name string
	pick func(*scene) *site.Host
}

var roles = []role{
	{"leader", (*scene).leader},
	{"server", func(s *scene) *site.Host { return s.others(s.leader())[0] }},
	{"agent", func(s *scene) *site.Host { return s.Agent }},
}

// leader returns the server that runs the controllers.
func (s *scene) leader() (leader *site.Host) {
	leases := s.api(s.Servers[0]).CoordinationV1().Leases(metav1.NamespaceSystem)
	s.Until("a server leads", func() error {
		lease, err := leases.Get(s.Context(), "kube-controller-manager", metav1.GetOptions{})
		if err != nil {
			return err
		}
		i := slices.IndexFunc(s.Servers, func(h *site.Host) bool { return h.Name == *lease.Spec.HolderIdentity })
		if i < 0 {
			return fmt.Errorf("the Lease is held by %q", *lease.Spec.HolderIdentity)
		}
		leader = s.Servers[i]
		return nil
	})
	return leader
}

// client sends requests until the test ends.
type client struct {
	*requests.Client
	name string
}

// client starts a client, and returns when the pods of all hosts respond to it.
func (s *scene) client(name string, dial requests.Dial, url, host string) *client {
	s.Helper()
	c := &client{requests.Start(s.Context(), dial, url, host), name}
	s.awaitAllPods(c)
	return c
}

func (s *scene) awaitAllPods(c *client) {
	s.Helper()
	s.Until("all pods respond to "+c.name, func() error {
		log := c.Since(time.Now().Add(-2 * time.Second))
		if failed := log.Failed(); len(failed) > 0 {
			return fmt.Errorf("a request has failed %v", failed[0])
		}
		if nodes := log.Responders(); len(nodes) < len(s.Members()) {
			return fmt.Errorf("only the pods on %v respond", nodes)
		}
		return nil
	})
}

// play runs an event and undoes it, and judges the clients' logs. limit is how long requests may fail in an outage.
func (s *scene) play(e event, victim *site.Host, limit time.Duration, clients ...*client) {
	s.Helper()
	earlier := s.verdicts()
	s.Note("%s: %s", victim.Name, e.name)
	began := time.Now()
	undo := e.run(s, victim)
	s.watch(limit + 2*requests.Timeout)

	// The return of a host is part of the event. A client's last failure counts, so any failure then exceeds the limit.
	undo()
	for _, c := range clients {
		s.awaitAllPods(c)
	}

	if e.kind == planned {
		s.expectNoFailure(began, clients...)
	}
	for _, c := range clients {
		log := c.Since(began)
		failed, delayed := log.Failed(), log.Delayed()
		s.Note("%s: of %d requests, %d failed for %.2f s, and %d failed or were delayed for %.2f s; load %s",
			c.name, len(log), len(failed), failed.Span(began).Seconds(), len(delayed), delayed.Span(began).Seconds(), load())

		if e.kind == outage && failed.Span(began) > limit {
			s.Errorf("%s: requests failed for %v, want at most %v; the last %v", c.name, failed.Span(began), limit, failed[len(failed)-1])
		}
	}

	verdicts := slices.DeleteFunc(s.verdicts(), func(line string) bool { return slices.Contains(earlier, line) })
	if !e.silences && len(verdicts) > 0 {
		s.Errorf("hosts were taken for dead:\n%s", strings.Join(verdicts, ""))
	}
}

func (s *scene) expectNoFailure(since time.Time, clients ...*client) {
	s.Helper()
	for _, c := range clients {
		if failed := c.Since(since).Failed(); len(failed) > 0 {
			s.Errorf("%s: %d requests failed, want none; the first %v", c.name, len(failed), failed[0])
		}
	}
}

// load returns the machine's load average, without which a time says little.
func load() string {
	text, _ := os.ReadFile("/proc/loadavg")
	average, _, _ := strings.Cut(string(text), " ")
	return average
}
