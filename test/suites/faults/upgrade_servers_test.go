package faults

import (
	"context"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/test/lib/harness"
	"github.com/proa-project/proa/test/lib/site"
	"github.com/proa-project/proa/test/lib/suite"
)

// TestUpgradeOfThreeServers upgrades a cluster of the previous release as the runbook says, and then raises its version
// of Kubernetes. No workload rolls, and there is no outage: every write of a client that tries each server once succeeds.
func TestUpgradeOfThreeServers(t *testing.T) {
	s := site.New(t, suite.PreviousBinary())
	s.Must(s.Servers[0], "proa up --kubernetes-version "+(kubeversion.Latest-1).String()) // so that there is a version to raise
	s.Create()
	s.Verify()
	m1 := s.Servers[0]
	s.Must(m1, "kubectl create deployment kept --image=proa.dev/quickstart --replicas=0")
	s.Must(m1, `kubectl patch deployment kept -p '{"spec": {"replicas": 4, "template": {"spec": {"containers": `+
		`[{"name": "quickstart", "imagePullPolicy": "Never"}]}}}}'`)
	s.Must(m1, "kubectl rollout status deployment kept --timeout=3m")
	const listContainers = "kubectl get pods -l app=kept -o jsonpath={..containerID}"
	containers := s.Must(m1, listContainers)
	version := regexp.MustCompile(`v1\.\d+\.`).FindString(s.Must(m1, "kubectl get --raw /version"))
	for _, h := range s.Hosts {
		s.Check(h.Install(harness.Binary(t)))
	}
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	writing.Go(func() { writeWithoutOutage(s, ctx) })
	s.FollowRunbook(site.RunbookSection(t, site.ReadRunbook(t), "Upgrade several hosts"))
	for _, h := range s.Servers {
		s.Must(h, "kubectl get --raw /version", version)
	}
	s.Must(m1, "proa up --kubernetes-version "+kubeversion.Latest.String())
	for _, h := range s.Servers {
		s.AwaitOutput(h, "kubectl get --raw /version", kubeversion.Latest.Release())
	}
	stop()
	writing.Wait()
	s.Verify()
	if now := s.Must(m1, listContainers); now != containers {
		t.Errorf("the containers were\n%s\nand are\n%s", containers, now)
	}
	for _, h := range s.Servers {
		runtime := s.Must(h, "kubectl get node "+h.Name+" -o jsonpath={.status.nodeInfo.containerRuntimeVersion}")
		if strings.Contains(runtime, suite.PreviousRelease) {
			t.Errorf("%s still runs the old release: %s", h.Name, runtime)
		}
	}
}

func writeWithoutOutage(s *site.Site, ctx context.Context) {
	var longest time.Duration
	n := 0
	for ; ctx.Err() == nil; n++ {
		began := time.Now()
		var failures []error
		for i := range s.Servers {
			err := s.Ledger.Write(s.Servers[(n+i)%len(s.Servers)].Name)
			if err == nil {
				break
			}
			failures = append(failures, err)
		}
		if len(failures) == len(s.Servers) && ctx.Err() == nil {
			s.Errorf("no server accepts a write: %v", failures)
		}
		longest = max(longest, time.Since(began))
		time.Sleep(50 * time.Millisecond)
	}
	s.Logf("%d writes; the slowest took %v", n, longest)
}
