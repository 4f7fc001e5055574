package mover_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/outofservice"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/mover"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/restorer/selective"
)

const declared, undeclared = true, false

// setHost turns a node's host on or off, and sets its condition and its taint.
func (c *cluster) setHost(name string, isOn, isDeclared bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	object := nodeObject(name)
	if c.nodes[name].isOff.Store(!isOn); !isOn {
		c.nodes[name].mounted = nil
		object.Status.Conditions[0].Status = v1.ConditionUnknown
	}
	if isDeclared {
		object.Spec.Taints = []v1.Taint{{Key: v1.TaintNodeOutOfService, Effect: v1.TaintEffectNoExecute}}
	}
	c.put("nodes", object, false)
}

const newestRows = "newest\n"

// addCopy gives node b a copy of both claims.
func (c *cluster) addCopy() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.otherRows = newestRows
	c.keepers = []*node{c.nodes["a"], c.nodes["b"]}
	for _, name := range claims {
		datatest.Write(c.T, c.nodes["b"].path("pvc-"+name)+"/rows", newestRows)
	}
}

// markSpare makes both volumes name a node as that of their spare copy.
func (c *cluster) markSpare(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range claims {
		volume, _ := c.volumeOf(name)
		volume.Annotations[relocation.SpareCopy] = node
		c.put("persistentvolumes", volume, false)
	}
}

// wantKept checks that a node has both claims' directories, with these rows.
func (c *cluster) wantKept(node, want string) {
	c.Helper()
	for _, name := range claims {
		if rows, err := os.ReadFile(c.nodes[node].path("pvc-"+name) + "/rows"); string(rows) != want {
			c.Errorf("node %s has %q of claim %s (%v), want %q", node, rows, name, err, want)
		}
	}
}

// restoreOnB restores the namespace on node b. change may be nil.
func (c *cluster) restoreOnB(backup []byte, change func(*selective.Config)) error {
	c.mu.Lock()
	c.restoring = true
	c.mu.Unlock()
	p, cluster := c.command()
	defer p.Stop()
	config := selective.Config{
		Cluster: cluster, Objects: dynamic.NewForConfigOrDie(c.config(p)), Storage: storage{c.api, p}, Namespace: "shop", ToNode: "b",
		SetAside: func(*unstructured.Unstructured) error { return nil },
	}
	if change != nil {
		change(&config)
	}
	_, err := selective.Restore(p.Context, repository.Backup{Archive: bytes.NewReader(backup)}, config)
	return err
}

func TestNoCommandTakesAClaimFromAHostThatMayBeOn(t *testing.T) {
	backup := backUp(t)
	restore := func(change func(*selective.Config)) func(*cluster) error {
		return func(c *cluster) error { return c.restoreOnB(backup, change) }
	}
	for name, command := range map[string]func(*cluster) error{
		"a namespace": restore(nil),
		"a claim":     restore(func(c *selective.Config) { c.Claim = "data" }),
		"--overwrite": restore(func(c *selective.Config) { c.Overwrite = true }),
		"--overwrite --force": restore(func(c *selective.Config) {
			c.Overwrite = true
			c.Cluster.Force = true
		}),
		"a switch": func(c *cluster) error {
			c.addCopy()
			c.existing = mover.UseExisting
			return c.move("data", "b")
		},
	} {
		inCluster(t, func(c *cluster) {
			c.setHost("a", false, undeclared)
			if err := command(c); !errors.As(err, new(outofservice.Error)) {
				c.Errorf("%s: got %v, want a request to declare the host off", name, err)
			}
			c.recover()
			if node := c.check(true); node != "a" || c.podsCreated != 1 {
				c.Errorf("%s: got %d pods, the last on node %s, want the first on node a", name, c.podsCreated, node)
			}

			c.setHost("a", false, declared)
			if err := command(c); err != nil {
				c.Errorf("%s: after the declaration: %v", name, err)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			if _, n := c.volumeOf("data"); n.name != "b" {
				c.Errorf("%s: after the declaration, the claim is on node %s, want b", name, n.name)
			}
		})
	}
}

func TestAMoveNeedsItsSourceEvenIfThatIsDeclaredOff(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.addCopy()
		c.setHost("a", false, declared)
		if err := c.move("data", "b", "shop/log"); !errors.Is(err, errDown) || c.check(true) != "a" {
			c.Errorf("got %v, want a failure that changes nothing", err)
		}
	})
}

func TestForceOrTheDeletionOfTheNodeDeclaresAHostOff(t *testing.T) {
	backup := backUp(t)
	for _, isDeleted := range []bool{false, true} {
		inCluster(t, func(c *cluster) {
			c.keepers = []*node{c.nodes["a"]}
			c.setHost("a", false, undeclared)
			if isDeleted {
				c.mu.Lock()
				c.put("nodes", nodeObject("a"), true)
				c.mu.Unlock()
			}
			datatest.Check(c.T, c.restoreOnB(backup, func(config *selective.Config) { config.Cluster.Force = !isDeleted }))
			if node := c.check(true); node != "b" {
				c.Errorf("the pod is on node %q, want b", node)
			}
		})
	}
}

// afterStaging calls do when a node has staged a copy.
type afterStaging struct {
	control.Transfers
	do func()
}

func (a afterStaging) Transfer(
	ctx context.Context, op control.TransferOp, r control.TransferRequest, delta io.Reader,
) (control.TransferState, error) {
	if op == control.StageVolume && r.Volume == "pvc-log" {
		defer a.do()
	}
	return a.Transfers.Transfer(ctx, op, r, delta)
}

func TestARestoreEndsIfTheHostReturnsMeanwhile(t *testing.T) {
	backup := backUp(t)
	inCluster(t, func(c *cluster) {
		c.setHost("a", false, declared)
		err := c.restoreOnB(backup, func(config *selective.Config) {
			connect := config.Cluster.Node
			config.Cluster.Node = func(name string) control.Transfers {
				return afterStaging{connect(name), func() { c.setHost("a", true, declared) }}
			}
		})
		c.recover()
		if node := c.check(true); !strings.Contains(fmt.Sprint(err), "node a is up") || node != "a" || c.podsCreated != 1 {
			c.Errorf("got %v and %d pods, the last on node %s, want a failure and the first on node a", err, c.podsCreated, node)
		}
	})
}

func TestARestoreFromALostHostSurvivesAFaultAtEachStep(t *testing.T) {
	t.Parallel()
	backup := backUp(t)
	datatest.NewFaults(datatest.Fail, datatest.Kill("command"), datatest.Kill("b")).Try(t, func(t *testing.T, trial *datatest.Trial) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, trial, oneHost)
			acknowledged := c.rows
			c.keepers = []*node{c.nodes["a"]}
			c.setHost("a", false, declared)

			_ = c.restoreOnB(backup, nil) // the fault may make it fail
			c.recover()
			c.mu.Lock()
			if _, n := c.volumeOf("data"); n.name == "b" && get[v1.Pod](c.api, podKey).Spec.NodeName == "a" {
				t.Error("the claim has left node a, which would find its pod when it returns")
			}
			c.mu.Unlock()

			datatest.Check(t, c.restoreOnB(backup, nil))
			c.setHost("a", true, declared)
			if node := c.check(true); node != "b" || !c.isRestored(node) {
				t.Errorf("the pod is on node %q, want b with the backup's rows", node)
			}
			c.wantKept("a", acknowledged)
		})
	})
}

func TestASwitchToAnotherCopySurvivesAFaultAtEachStep(t *testing.T) {
	t.Parallel()
	faultsOf("a", "b").Try(t, func(t *testing.T, trial *datatest.Trial) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, trial, direct)
			c.addCopy()
			c.setHost("b", true, declared)
			c.existing = mover.UseExisting

			c.crash(func() error { return c.move("log", "b") }, func(node string) bool {
				c.mu.Lock()
				defer c.mu.Unlock()
				return node == "b" && strings.HasPrefix(c.rows, newestRows) && !outofservice.IsDeclared(get[v1.Node](c.api, "nodes//b"))
			})

			// Neither the switch nor a later move to the same node deletes the other copy.
			c.existing = mover.RejectExisting
			datatest.Check(t, c.move("log", "b"))
			c.wantKept("a", c.otherRows)
		})
	})
}

func TestASwitchCanBeUndoneAndForgetsTheBackupOfTheOtherCopy(t *testing.T) {
	backup := backUp(t)
	inCluster(t, func(c *cluster) {
		c.keepers = []*node{c.nodes["a"], c.nodes["b"]}
		c.otherRows = c.rows
		c.setHost("a", false, declared)
		datatest.Check(c.T, c.restoreOnB(backup, nil))
		c.setHost("a", true, declared)

		c.existing = mover.UseExisting
		for _, step := range []struct{ to, rows string }{{"a", firstRows}, {"b", backupRows}} {
			datatest.Check(c.T, c.move("data", step.to))
			if node := c.check(true); node != step.to || !strings.HasPrefix(c.rows, step.rows) {
				c.Errorf("the pod has %q on node %q, want %v", c.rows, node, step)
			}
			c.mu.Lock()
			if volume, _ := c.volumeOf("data"); volume.Annotations[relocation.RestoredFrom] != "" {
				c.Errorf("the copy on node %s counts as just restored", step.to)
			}
			c.mu.Unlock()
		}
	})
}

func TestASwitchNeedsACopyOfEachOfAPodsClaims(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.addCopy()
		datatest.Check(c.T, os.RemoveAll(c.nodes["b"].path("pvc-log")))
		c.existing = mover.UseExisting
		err := c.move("data", "b")
		if !strings.Contains(fmt.Sprint(err), "node b has no copy of claim shop/log") || c.check(true) != "a" || c.podsCreated != 1 {
			c.Errorf("got %v and %d pods, want a rejection that stops no pod", err, c.podsCreated)
		}
	})
}

func TestNoCommandReplacesAnotherCopyUnasked(t *testing.T) {
	backup := backUp(t)
	for name, command := range map[string]func(*cluster) error{
		"a move": func(c *cluster) error { return c.move("data", "b") },
		"a restore": func(c *cluster) error {
			c.setHost("a", false, declared)
			return c.restoreOnB(backup, nil)
		},
		// What an interrupted move has left may be newer than the backup.
		"a restore over a spare copy": func(c *cluster) error {
			c.setHost("a", false, declared)
			c.markSpare("b")
			defer c.markSpare("")
			return c.restoreOnB(backup, nil)
		},
	} {
		inCluster(t, func(c *cluster) {
			c.addCopy()
			const want = "`proa volume move shop/data --to b --use-existing`"
			if err := command(c); !strings.Contains(fmt.Sprint(err), want) {
				c.Errorf("%s: got %v, want the advice %s", name, err, want)
			}
			c.recover()
			if node := c.check(true); node != "a" {
				c.Errorf("%s: the pod is on node %q, want a", name, node)
			}
			c.wantKept("b", newestRows)
		})
	}
}
