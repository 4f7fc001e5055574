package torture

import (
	"context"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/test/lib/harness"
)

// TestUpgradeOfThreeServers upgrades a cluster of the previous release as the runbook says, and then raises its version
// of Kubernetes. No workload rolls, and there is no outage: every write of a client that tries each server once succeeds.
func TestUpgradeOfThreeServers(t *testing.T) {
	if !long {
		t.Skip("requires a build of the old release: run `make torture`")
	}
	s := newSite(t, oldRelease(t, previousRelease))
	s.create()
	s.verify()
	m1 := s.servers[0]
	s.must(m1, "kubectl create deployment kept --image=proa.dev/quickstart --replicas=0")
	s.must(m1, `kubectl patch deployment kept -p '{"spec": {"replicas": 4, "template": {"spec": {"containers": `+
		`[{"name": "quickstart", "imagePullPolicy": "Never"}]}}}}'`)
	s.must(m1, "kubectl rollout status deployment kept --timeout=3m")
	const listContainers = "kubectl get pods -l app=kept -o jsonpath={..containerID}"
	containers := s.must(m1, listContainers)
	version := regexp.MustCompile(`v1\.\d+\.`).FindString(s.must(m1, "kubectl get --raw /version"))
	for _, h := range s.hosts {
		s.check(h.Install(harness.Binary(t)))
	}
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	writing.Go(func() { s.writeWithoutOutage(ctx) })
	s.followRunbook(runbookSection(t, readRunbook(t), "Upgrade several hosts"))
	for _, h := range s.servers {
		s.must(h, "kubectl get --raw /version", version)
	}
	s.must(m1, "proa up --kubernetes-version "+kubeversion.Latest.String())
	for _, h := range s.servers {
		s.awaitOutput(h, "kubectl get --raw /version", kubeversion.Latest.Release())
	}
	stop()
	writing.Wait()
	s.verify()
	if now := s.must(m1, listContainers); now != containers {
		t.Errorf("the containers were\n%s\nand are\n%s", containers, now)
	}
	for _, h := range s.servers {
		runtime := s.must(h, "kubectl get node "+h.Name+" -o jsonpath={.status.nodeInfo.containerRuntimeVersion}")
		if strings.Contains(runtime, previousRelease) {
			t.Errorf("%s still runs the old release: %s", h.Name, runtime)
		}
	}
}

func (s *site) writeWithoutOutage(ctx context.Context) {
	var longest time.Duration
	n := 0
	for ; ctx.Err() == nil; n++ {
		began := time.Now()
		var failures []error
		for i := range s.servers {
			err := s.ledger.write(s.servers[(n+i)%len(s.servers)].Name)
			if err == nil {
				break
			}
			failures = append(failures, err)
		}
		if len(failures) == len(s.servers) && ctx.Err() == nil {
			s.Errorf("no server accepts a write: %v", failures)
		}
		longest = max(longest, time.Since(began))
		time.Sleep(50 * time.Millisecond)
	}
	s.Logf("%d writes; the slowest took %v", n, longest)
}
