package mover_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/mover"
)

func TestPodsDoNotWaitForASuspendedCommand(t *testing.T) {
	t.Parallel()
	datatest.NewFaults(datatest.Suspend("command")).Try(t, func(t *testing.T, trial *datatest.Trial) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, trial, oneHost)
			trial.Meanwhile = func() {
				synctest.Sleep(relocation.FenceTimeout + 10*time.Second)
				c.mu.Lock()
				defer c.mu.Unlock()
				if pod := get[v1.Pod](c.api, podKey); pod.Spec.NodeName == "" {
					t.Error("the pod is down while the command is suspended")
				}
			}
			c.crash(func() error { return c.move("log", "b") }, func(node string) bool { return node == "b" })
			if c.podsCreated > 4 {
				t.Errorf("got %d pods, want at most one replacement for the suspension, the resumption and the repeat", c.podsCreated)
			}
		})
	})
}

// Build 280acc12 deletes all staging directories when it starts, and gives pods whatever directory has the volume's name.
func TestATargetThatIsRolledBackKeepsTheCommittedCopy(t *testing.T) {
	t.Parallel()
	datatest.NewFaults(datatest.Kill("b")).Try(t, func(t *testing.T, trial *datatest.Trial) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, trial, oneHost)
			b := c.nodes["b"]
			c.existing = mover.SetAsideExisting
			const outdated = "outdated"
			for _, name := range claims {
				datatest.Write(t, b.path("pvc-"+name)+"/rows", outdated)
			}
			_ = c.move("log", "b") // the fault may make it fail
			synctest.Wait()

			staged, _ := filepath.Glob(b.path(".pvc-transfer-*"))
			for _, dir := range staged {
				datatest.Check(t, os.RemoveAll(dir))
			}
			c.mu.Lock()
			for _, name := range claims {
				volume, n := c.volumeOf(name)
				if rows, _ := os.ReadFile(n.path(volume.Name) + "/rows"); string(rows) == outdated {
					t.Errorf("the earlier release would give claim %s outdated data", name)
				}
			}
			c.mu.Unlock()

			c.recover()
			datatest.Check(t, c.move("log", "b"))
			if node := c.check(true); node != "b" {
				t.Errorf("the pod is on node %q, want b", node)
			}
		})
	})
}

func TestSeveralClaimsMoveOnlyIfNoEarlierReleaseCanLead(t *testing.T) {
	errOld := errors.New("404")
	for name, s := range map[string]struct {
		server  string
		leader  error
		allowed bool
	}{
		"an old server":                {server: "c"},
		"a lost server":                {server: "lost", allowed: true},
		"an old leader without a node": {server: "lost", leader: errOld},
	} {
		inCluster(t, func(c *cluster) {
			p, cluster := c.command()
			cluster.Force = true
			cluster.Servers = []string{"a", s.server}
			cluster.Probe = func(_ context.Context, server string) error { return map[string]error{s.server: errOld}[server] }
			cluster.Fit = func(context.Context, control.FitRequest) (control.Fit, error) {
				return control.Fit{Known: true}, s.leader
			}

			err := cluster.Move(p.Context, []string{"shop/data"}, "b", func(mover.Moved) {})
			if node := c.check(true); errors.Is(err, errOld) == s.allowed || (node == "b") != s.allowed {
				c.Errorf("%s: got %v and the pod on node %s, want a move: %t", name, err, node, s.allowed)
			}
		})
	}
}

// afterLastPass calls do when a node has pulled the last changes of a volume.
type afterLastPass struct {
	control.Transfers
	do func(volume string)
}

func (a afterLastPass) Transfer(
	ctx context.Context, op control.TransferOp, r control.TransferRequest, delta io.Reader,
) (control.TransferState, error) {
	state, err := a.Transfers.Transfer(ctx, op, r, delta)
	if r.Last {
		a.do(r.Volume)
	}
	return state, err
}

func TestAMoveFailsIfAPodGetsTheSourceAfterTheLastPass(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p, cluster := c.command()
		connect := cluster.Node
		cluster.Node = func(name string) control.Transfers {
			return afterLastPass{connect(name), func(volume string) {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.nodes["a"].mounted = []string{volume}
			}}
		}

		err := cluster.Move(p.Context, []string{"shop/data"}, "b", func(mover.Moved) {})
		c.recover()
		if node := c.check(true); !strings.Contains(fmt.Sprint(err), "a pod on node a uses the claim") || node != "a" {
			c.Errorf("got %v and the pod on node %s, want a failure and node a", err, node)
		}
	})
}
