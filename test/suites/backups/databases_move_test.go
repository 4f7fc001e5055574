package backups

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/harness"
	"github.com/proa-project/proa/test/lib/site"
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
	*site.Shop
	db     *site.Database
	volume string
}

func newMovingShop(t *testing.T, megabytes int) *movingShop {
	s := &movingShop{Shop: site.NewShop(t, true, "")}
	s.Agent = s.AddHost(harness.Binary(t))
	s.Must(s.Agent, s.JoinCommand(s.Agent)+" --volumes-dir "+s.agentVolumes())
	s.ImportImage(s.Agent)

	s.db = &site.Database{Engine: site.Postgres(0), Port: 30001, Expected: site.IDSet{}}
	s.db.Name = "postgres-0"
	s.db.Address.Store(new(s.Server.Addr))
	s.Databases = []*site.Database{s.db}
	var client sync.WaitGroup
	s.Cleanup(client.Wait)
	client.Go(func() { s.db.KeepWriting(s.Context(), s.Lab) })

	s.Share("postgres.yaml", fmt.Appendf(nil, movableManifest, site.DatabasesImage, s.db.Port, max(1, megabytes/15)))
	s.Retry(s.Server, "kubectl apply -f postgres.yaml")
	waittest.Retry(s, 5*site.CommandTimeout, "the database is filled", func() error {
		onServer, _ := filepath.Glob(filepath.Join(s.VolumesDir, "*/data/postgres"))
		onAgent, _ := filepath.Glob(filepath.Join(s.agentVolumes(), "*/data/postgres"))
		if len(onServer)+len(onAgent) == 0 {
			return fs.ErrNotExist
		}
		return nil
	})
	s.AwaitWrites()
	s.volume = strings.TrimSpace(s.Must(s.Server, "kubectl get pvc data-postgres-0 -o jsonpath={.spec.volumeName}"))
	return s
}

func (s *movingShop) agentVolumes() string {
	dir := filepath.Join(s.VolumesDir, "agent")
	s.Check(os.MkdirAll(dir, 0o700))
	return dir
}

// ends returns the host with the claim's copy, and the other.
func (s *movingShop) ends() (from, to *site.Host) {
	const path = "{.spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values[0]}"
	if strings.TrimSpace(s.Retry(s.Server, "kubectl get pv "+s.volume+" -o jsonpath="+path)) == s.Server.Name {
		return s.Server, s.Agent
	}
	return s.Agent, s.Server
}

func (s *movingShop) has(h *site.Host, name string) bool {
	_, err := os.Lstat(s.File(h, "storage/"+name))
	return err == nil
}

func moveCommand(to *site.Host) string {
	return "proa volume move default/data-postgres-0 --to " + to.Name
}

// outage returns the longest time without an acknowledged write, from before do until the database works again.
func (s *movingShop) outage(do func()) (longest time.Duration) {
	s.AwaitWrites()
	done := make(chan struct{})
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer close(done)
	watcher.Go(func() {
		for last, commits := time.Now(), s.db.Commits.Load(); ; {
			select {
			case <-done:
				return
			case <-time.After(site.TransactionInterval / 5):
			}
			if now := s.db.Commits.Load(); now != commits {
				longest = max(longest, time.Since(last))
				last = time.Now()
				commits = now
			}
		}
	})
	do()
	s.AwaitWrites()
	return
}

// verifyMoved checks that the database runs on a host, with all acknowledged writes, and that no other copy is left.
func (s *movingShop) verifyMoved(to *site.Host) {
	s.Helper()
	s.AwaitWrites()
	if owner, _ := s.ends(); owner != to {
		s.Fatalf("the claim is on %s, want %s", owner.Name, to.Name)
	}
	s.Until("one copy is left", func() error {
		entries, _ := filepath.Glob(s.File(s.Server, "storage/*"))
		others, _ := filepath.Glob(s.File(s.Agent, "storage/*"))
		aside, _ := filepath.Glob(s.File(to, "replaced*"))
		data, _ := filepath.Glob(filepath.Join(s.VolumesDir, "*/data"))
		agents, _ := filepath.Glob(filepath.Join(s.agentVolumes(), "*/data"))
		if len(entries)+len(others) != 1 || len(data)+len(agents) != 1 || len(aside) > 0 || !s.has(to, s.volume) {
			return fmt.Errorf("the hosts have %v", [][]string{entries, others, aside, data, agents})
		}
		return nil
	})

	s.verifyWrites(s.db.Acknowledged())
}

// verifyWrites checks that the database has the given writes.
func (s *movingShop) verifyWrites(writes site.IDSet) {
	s.Helper()
	want := maps.Clone(writes)
	s.Until("the ledger has all writes", func() error {
		out, err := s.Quietly("kubectl exec postgres-0 -- /databases/postgres list")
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

var (
	moveSize  = flag.Int("move-size", 200, "size of the database that is moved, in MB")
	moveFocus = flag.String("move-focus", "", "interrupt a move only where STEP/VICTIM contains this text")
)

// A move loses no acknowledged write, whichever process is killed at whichever step, and repeating it completes it.
func TestMovesOfABusyDatabase(t *testing.T) {
	s := newMovingShop(t, *moveSize)

	_, other := s.ends()
	restart := s.outage(func() { s.Must(s.Server, "kubectl delete pod postgres-0") })
	move := s.outage(func() { s.Must(s.Server, moveCommand(other), "has moved") })
	s.Note("the database was down for %v in a restart, and for %v in a move", restart, move)
	s.Contains(s.Retry(s.Server, "kubectl exec postgres-0 -- grep 'cluster state' /tmp/at-start"), "shut down")
	s.verifyMoved(other)

	type moment func(output string, from, to *site.Host) bool
	prints := func(text string) moment {
		return func(output string, _, _ *site.Host) bool { return strings.Contains(output, text) }
	}
	for _, step := range []struct {
		name    string
		reached moment
	}{
		{"copy", prints("Copying default")},
		{"stop", prints("Stopping pod")},
		{"complete", prints("Copying the last changes")},
		{"install", func(_ string, _, to *site.Host) bool { return s.has(to, s.volume) }},
		{"discard", func(_ string, from, _ *site.Host) bool { return !s.has(from, s.volume) }},
	} {
		for _, victim := range []string{"command", "source", "target"} {
			if !strings.Contains(step.name+"/"+victim, *moveFocus) {
				continue
			}
			from, to := s.ends()
			killed := map[string]*site.Host{"source": from, "target": to}[victim]
			s.Note("the %s is killed at the step %q", victim, step.name)
			s.interruptMove(to, killed, func(output string) bool { return step.reached(output, from, to) })

			s.AwaitWrites() // on either copy, without the operator's help
			s.Retry(s.Server, moveCommand(to))
			s.verifyMoved(to)
		}
	}
	s.Verify()
}

// interruptMove kills proa on a host, or the command if that is nil, once a move has reached a step. It restarts proa.
func (s *movingShop) interruptMove(to, killed *site.Host, reached func(output string) bool) {
	var kill func()
	if killed != nil {
		kill = s.killer(killed)
	}
	c := s.Start(s.Server, moveCommand(to))
	if !c.Await(200*time.Microsecond, func() bool { return reached(c.Output()) }) && !reached(c.Output()) {
		s.Fatalf("the move has ended before that step: %s", c.Output())
	}
	if killed == nil {
		_ = c.Cmd.Process.Kill() // it may have exited
	} else {
		kill()
	}
	_, _ = s.Wait(c) // it may have succeeded
	if killed != nil {
		s.Up(killed)
	}
}

// killer returns a function that kills proa on a host. A shell waits there, because a step may take less time than its start.
func (s *movingShop) killer(h *site.Host) (kill func()) {
	name := fmt.Sprint("trigger-", s.Ledger.Count.Add(1))
	trigger := s.Lab.Path(filepath.Join(s.Lab.Shared(), name))
	s.Check(unix.Mkfifo(trigger, 0o600))
	shell := s.Start(h, fmt.Sprintf("sh -c 'read -r _ <%s; kill -KILL %d'", name, s.PID(h)))
	pipe, err := os.OpenFile(trigger, os.O_WRONLY, 0)
	s.Check(err)
	return func() {
		s.Check(pipe.Close())
		_, err := s.Wait(shell)
		s.Check(err)
	}
}
