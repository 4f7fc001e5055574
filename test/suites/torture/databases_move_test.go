package torture

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/harness"
)

// movableManifest takes the image, the port and pgbench's scale. A unit of that is about 15 MB.
const movableManifest = `
{apiVersion: v1, kind: Service, metadata: {name: postgres},
 spec: {type: NodePort, selector: {app: postgres}, ports: [{port: %[2]d, nodePort: %[2]d}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres}
spec:
  selector: {matchLabels: {app: postgres}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}}]
  template:
    metadata: {labels: {app: postgres}}
    spec:
      terminationGracePeriodSeconds: 120
      containers:
      - name: db
        image: "%[1]s"
        command: [/databases/postgres, run]
        env: [{name: PORT, value: "%[2]d"}, {name: RATE, value: "200"}, {name: SCALE, value: "%[3]d"}]
        volumeMounts: [{name: data, mountPath: /data}]
`

// movingShop has one database, which moves between the server and the agent.
type movingShop struct {
	*shop
	db     *database
	volume string
}

func newMovingShop(t *testing.T, megabytes int) *movingShop {
	s := &movingShop{shop: newShop(t, true, "")}
	s.agent = s.addHost(harness.Binary(t))
	s.must(s.agent, s.joinCommand(s.agent)+" --volumes-dir "+s.agentVolumes())
	s.importImage(s.agent)

	s.db = &database{engine: postgres(0), port: 30001, expected: idSet{}}
	s.db.name = "postgres-0"
	s.db.address.Store(new(s.server.Addr))
	s.databases = []*database{s.db}
	var client sync.WaitGroup
	s.Cleanup(client.Wait)
	client.Go(func() { s.db.keepWriting(s.Context(), s.lab) })

	s.share("postgres.yaml", fmt.Appendf(nil, movableManifest, databasesImage, s.db.port, max(1, megabytes/15)))
	s.retry(s.server, "kubectl apply -f postgres.yaml")
	waittest.Retry(s, 5*commandTimeout, "the database is filled", func() error {
		onServer, _ := filepath.Glob(filepath.Join(s.volumesDir, "*/data/postgres"))
		onAgent, _ := filepath.Glob(filepath.Join(s.agentVolumes(), "*/data/postgres"))
		if len(onServer)+len(onAgent) == 0 {
			return fs.ErrNotExist
		}
		return nil
	})
	s.awaitWrites()
	s.volume = strings.TrimSpace(s.must(s.server, "kubectl get pvc data-postgres-0 -o jsonpath={.spec.volumeName}"))
	return s
}

func (s *movingShop) agentVolumes() string {
	dir := filepath.Join(s.volumesDir, "agent")
	s.check(os.MkdirAll(dir, 0o700))
	return dir
}

// ends returns the host with the claim's copy, and the other.
func (s *movingShop) ends() (from, to *host) {
	const path = "{.spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values[0]}"
	if strings.TrimSpace(s.retry(s.server, "kubectl get pv "+s.volume+" -o jsonpath="+path)) == s.server.Name {
		return s.server, s.agent
	}
	return s.agent, s.server
}

func (s *movingShop) has(h *host, name string) bool {
	_, err := os.Lstat(s.file(h, "storage/"+name))
	return err == nil
}

func moveCommand(to *host) string { return "proa volume move default/data-postgres-0 --to " + to.Name }

// outage returns the longest time without an acknowledged write, from before do until the database works again.
func (s *movingShop) outage(do func()) (longest time.Duration) {
	s.awaitWrites()
	done := make(chan struct{})
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer close(done)
	watcher.Go(func() {
		for last, commits := time.Now(), s.db.commits.Load(); ; {
			select {
			case <-done:
				return
			case <-time.After(transactionInterval / 5):
			}
			if now := s.db.commits.Load(); now != commits {
				longest = max(longest, time.Since(last))
				last = time.Now()
				commits = now
			}
		}
	})
	do()
	s.awaitWrites()
	return
}

// verifyMoved checks that the database runs on a host, with all acknowledged writes, and that no other copy is left.
func (s *movingShop) verifyMoved(to *host) {
	s.Helper()
	s.awaitWrites()
	if owner, _ := s.ends(); owner != to {
		s.Fatalf("the claim is on %s, want %s", owner.Name, to.Name)
	}
	s.until("one copy is left", func() error {
		entries, _ := filepath.Glob(s.file(s.server, "storage/*"))
		others, _ := filepath.Glob(s.file(s.agent, "storage/*"))
		aside, _ := filepath.Glob(s.file(to, "replaced*"))
		data, _ := filepath.Glob(filepath.Join(s.volumesDir, "*/data"))
		agents, _ := filepath.Glob(filepath.Join(s.agentVolumes(), "*/data"))
		if len(entries)+len(others) != 1 || len(data)+len(agents) != 1 || len(aside) > 0 || !s.has(to, s.volume) {
			return fmt.Errorf("the hosts have %v", [][]string{entries, others, aside, data, agents})
		}
		return nil
	})

	want := s.db.acknowledged()
	s.until("the ledger has all writes", func() error {
		out, err := s.quietly("kubectl exec postgres-0 -- /databases/postgres list")
		for id := range strings.FieldsSeq(out) {
			number, _ := strconv.Atoi(id) // other text matches no write
			delete(want, number)
		}
		if err == nil && len(want) > 0 {
			s.Fatalf("%d acknowledged writes are lost", len(want))
		}
		return err
	})
}

// A move loses no acknowledged write, whichever process is killed at whichever step, and repeating it completes it.
// PROA_MOVE_MB is the size of the database, and PROA_MOVE_FOCUS selects among STEP/VICTIM.
func TestMovesOfABusyDatabase(t *testing.T) {
	if !long {
		t.Skip("it takes several minutes: run `make move-test`")
	}
	megabytes, err := strconv.Atoi(cmp.Or(os.Getenv("PROA_MOVE_MB"), "50"))
	harness.Check(t, err)
	focus := regexp.MustCompile(os.Getenv("PROA_MOVE_FOCUS"))
	s := newMovingShop(t, megabytes)

	_, other := s.ends()
	restart := s.outage(func() { s.must(s.server, "kubectl delete pod postgres-0") })
	move := s.outage(func() { s.must(s.server, moveCommand(other), "has moved") })
	s.logf("the database was down for %v in a restart, and for %v in a move", restart, move)
	s.contains(s.retry(s.server, "kubectl exec postgres-0 -- grep 'cluster state' /tmp/at-start"), "shut down")
	s.verifyMoved(other)

	type moment func(output string, from, to *host) bool
	prints := func(text string) moment {
		return func(output string, _, _ *host) bool { return strings.Contains(output, text) }
	}
	for _, step := range []struct {
		name    string
		reached moment
	}{
		{"copy", prints("Copying default")},
		{"stop", prints("Stopping pod")},
		{"complete", prints("Copying the last changes")},
		{"install", func(_ string, _, to *host) bool { return s.has(to, s.volume) }},
		{"discard", func(_ string, from, _ *host) bool { return !s.has(from, s.volume) }},
	} {
		for _, victim := range []string{"command", "source", "target"} {
			if !focus.MatchString(step.name + "/" + victim) {
				continue
			}
			from, to := s.ends()
			killed := map[string]*host{"source": from, "target": to}[victim]
			s.logf("the %s is killed at the step %q", victim, step.name)
			s.interruptMove(to, killed, func(output string) bool { return step.reached(output, from, to) })

			s.awaitWrites() // on either copy, without the operator's help
			s.retry(s.server, moveCommand(to))
			s.verifyMoved(to)
		}
	}
	s.verify()
}

// interruptMove kills proa on a host, or the command if that is nil, once a move has reached a step. It restarts proa.
func (s *movingShop) interruptMove(to, killed *host, reached func(output string) bool) {
	var kill func()
	if killed != nil {
		kill = s.killer(killed)
	}
	c := s.start(s.server, moveCommand(to))
	if !c.await(200*time.Microsecond, func() bool { return reached(c.output()) }) && !reached(c.output()) {
		s.Fatalf("the move has ended before that step: %s", c.output())
	}
	if killed == nil {
		_ = c.cmd.Process.Kill() // it may have exited
	} else {
		kill()
	}
	_, _ = s.wait(c) // it may have succeeded
	if killed != nil {
		s.up(killed)
	}
}

// killer returns a function that kills proa on a host. A shell waits there, because a step may take less time than its start.
func (s *movingShop) killer(h *host) (kill func()) {
	name := fmt.Sprint("trigger-", s.ledger.count.Add(1))
	trigger := s.lab.Path(filepath.Join(s.lab.Shared(), name))
	s.check(unix.Mkfifo(trigger, 0o600))
	shell := s.start(h, fmt.Sprintf("sh -c 'read -r _ <%s; kill -KILL %d'", name, s.pid(h)))
	pipe, err := os.OpenFile(trigger, os.O_WRONLY, 0)
	s.check(err)
	return func() {
		s.check(pipe.Close())
		_, err := s.wait(shell)
		s.check(err)
	}
}
