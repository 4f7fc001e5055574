package mover_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/klog/v2"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/sys/notice"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/mover"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/restorer/selective"
)

func TestMain(m *testing.M) {
	klog.SetSlogLogger(slog.New(slog.DiscardHandler)) // informers log each fault
	utilruntime.ErrorHandlers = nil                   //nolint:reassign // one of them sleeps until a time of the real clock
	datatest.Main(m)
}

func faultsOf(nodes ...string) *datatest.Faults {
	all := []datatest.Fault{datatest.Fail, datatest.LoseResponse, datatest.Hang, datatest.Interrupt("command"), datatest.Kill("command")}
	for _, name := range nodes {
		all = append(all, datatest.Kill(name))
	}
	return datatest.NewFaults(all...)
}

// crash runs a command with a fault, and repeats it. isDone is checked after each success.
func (c *cluster) crash(command func() error, isDone func(podsNode string) bool) {
	err := command()
	if err != nil && !c.trial.HasFault() {
		c.Fatal(err)
	}
	c.recover()
	if node := c.check(err == nil); err == nil && !isDone(node) {
		c.Error("the command has succeeded without doing its job")
	}
	if c.Failed() {
		c.Fatalf("the command has returned: %v", err)
	}

	datatest.Check(c.T, command())
	if !isDone(c.check(true)) {
		c.Error("the repeated command has not finished the job")
	}
}

func (c *cluster) move(claim, to string, others ...string) error {
	p, cluster := c.command()
	defer p.Stop()
	return cluster.Move(p.Context, append(others, "shop/"+claim), to, func(mover.Moved) {})
}

func TestAMoveSurvivesAFaultAtEachStep(t *testing.T) {
	t.Parallel()
	faults := faultsOf("a", "b")
	for _, network := range []network{direct, oneHost, firewall} {
		t.Run(string(network), func(t *testing.T) {
			faults.Try(t, func(t *testing.T, trial *datatest.Trial) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t, trial, network)
					c.crash(func() error { return c.move("log", "b") }, func(node string) bool { return node == "b" })
				})
			})
		})
	}
}

// backUp returns a backup of the cluster's first state, with other rows.
func backUp(t *testing.T) []byte {
	var objects map[string]object
	inCluster(t, func(c *cluster) { objects = c.objects })
	db, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir() + "/etcd", NoFsync: true})
	datatest.Check(t, err)
	defer db.Close()
	for key, o := range objects {
		value, err := asStored(o)
		datatest.Check(t, err)
		_, err = db.Client().Put(t.Context(), path.Join("/registry", strings.Replace(key, "nodes/", "minions/", 1)), string(value))
		datatest.Check(t, err)
	}

	l := datatest.Layout(t)
	datatest.Fill(t, l)
	for _, name := range claims {
		datatest.Write(t, filepath.Join(l.Storage(), "pvc-"+name, "rows"), backupRows)
	}
	source := datatest.Source(l)
	source.Info.Node = "a"
	source.Database = func() (archiver.Database, error) { return db.Snapshot() }
	var backup bytes.Buffer
	datatest.Check(t, archiver.Write(t.Context(), &backup, source, archiver.VolumeOptions{}))
	return backup.Bytes()
}

func (c *cluster) restore(backup []byte, overwrite bool) error {
	c.mu.Lock()
	c.restoring = true
	c.mu.Unlock()
	p, cluster := c.command()
	defer p.Stop()
	result, err := selective.Restore(p.Context, repository.Backup{Archive: bytes.NewReader(backup)}, selective.Config{
		Cluster: cluster, Objects: dynamic.NewForConfigOrDie(c.config(p)), Storage: storage{c.api, p}, Namespace: "shop",
		Overwrite: overwrite, SetAside: func(*unstructured.Unstructured) error { return nil },
	})
	if err == nil && len(result.Failed) > 0 {
		return errors.New(result.Failed[0])
	}
	return err
}

func (c *cluster) isRestored(string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.HasPrefix(c.rows, backupRows)
}

func TestARestoreOverAppsDataSurvivesAFaultAtEachStep(t *testing.T) {
	t.Parallel()
	backup := backUp(t)
	faultsOf("a").Try(t, func(t *testing.T, trial *datatest.Trial) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, trial, direct)
			c.crash(func() error { return c.restore(backup, true) }, c.isRestored)

			var setAside int
			for _, rows := range datatest.FilesIn(t, c.nodes["a"].layout.Data) {
				setAside += strings.Count(rows, firstRows)
			}
			if setAside != len(claims) {
				t.Errorf("the earlier data of %d claims is set aside, want all", setAside)
			}
		})
	})
}

func TestARestoreOfADeletedNamespaceSurvivesAFaultAtEachStep(t *testing.T) {
	t.Parallel()
	backup := backUp(t)
	faultsOf("a").Try(t, func(t *testing.T, trial *datatest.Trial) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, trial, oneHost)
			c.mu.Lock()
			for _, resource := range []string{"replicationcontrollers", "pods", "persistentvolumeclaims", "persistentvolumes", "namespaces"} {
				for _, o := range c.all(resource, "") {
					c.store(resource, o.DeepCopy(), true)
				}
			}
			c.nodes["a"].mounted = nil
			c.mu.Unlock()
			datatest.Check(t, os.RemoveAll(c.nodes["a"].layout.Storage()))

			c.crash(func() error { return c.restore(backup, false) }, c.isRestored)
		})
	})
}

// The second move begins at each step of the first, and runs while that hangs briefly.
func TestSimultaneousMovesOfAPodsClaimsBothSucceed(t *testing.T) {
	t.Parallel()
	for _, to := range []string{"b", "c"} {
		datatest.NewFaults(datatest.Hang).Try(t, func(t *testing.T, trial *datatest.Trial) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, trial, oneHost)
				var second sync.WaitGroup
				var secondErr error
				trial.Meanwhile = func() {
					second.Go(func() { secondErr = c.move("data", to) })
					synctest.Sleep(time.Second)
				}

				err := c.move("log", "b")
				second.Wait()
				datatest.Check(t, errors.Join(err, secondErr))
				trial.End()
				synctest.Sleep(2 * time.Second)
				if node := c.check(true); node != "b" && node != to {
					t.Errorf("the pod is on node %s", node)
				}
			})
		})
	}
}

// inCluster runs a test without faults.
func inCluster(t *testing.T, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) { test(newCluster(t, datatest.NoFault(), oneHost)) })
}

func TestAMoveFindsTheDataThatAnEarlierStateLacks(t *testing.T) {
	inCluster(t, func(c *cluster) {
		earlier := c.all("persistentvolumes", "")
		datatest.Check(c.T, c.move("data", "b"))

		synctest.Wait()
		c.mu.Lock()
		for _, volume := range earlier {
			c.store("persistentvolumes", volume.DeepCopy(), false)
		}
		c.put("pods", get[v1.Pod](c.api, podKey), true)
		c.nodes["b"].mounted = nil
		c.mu.Unlock()

		if err := c.move("data", "c"); !strings.Contains(fmt.Sprint(err), "neither node a nor node c has the data") {
			c.Errorf("a move to a third node: got %v", err)
		}

		// The directories might be outdated, so each claim must be named.
		p, cluster := c.command()
		allErr := cluster.MoveAll(p.Context, []string{"shop/data", "shop/log"}, "b", func(mover.Moved) {})
		for _, err := range []error{allErr, c.move("data", "b")} {
			text := fmt.Sprint(err)
			if !strings.Contains(text, "last changed at 2") || !strings.Contains(text, "`proa volume move shop/data shop/log --to b`") {
				c.Errorf("a move of a claim that is not named: got %v, want the age of its data and a command", err)
			}
		}
		datatest.Check(c.T, c.move("data", "b", "shop/log"))
		if node := c.check(true); node != "b" {
			c.Errorf("the pod is on node %q", node)
		}
	})
}

func TestAMoveThatTheSchedulerRejectsStopsNoPod(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p, cluster := c.command()
		cluster.Fit = func(_ context.Context, r control.FitRequest) (control.Fit, error) {
			if pod := r.Pods[0]; r.Node != "b" || pod.Spec.NodeName != "" || len(pod.Spec.Volumes) > 0 {
				c.Errorf("got the request %+v, want the pod without its node and the claims that move", r)
			}
			return control.Fit{Known: true, Pod: "shop/db", Reason: "anti-affinity"}, nil
		}
		err := cluster.Move(p.Context, []string{"shop/data"}, "b", func(mover.Moved) {})
		const want = "pod shop/db could not start on node b: anti-affinity"
		if !strings.Contains(fmt.Sprint(err), want) || c.check(true) != "a" || c.podsCreated != 1 {
			c.Errorf("got %v, and %d pods", err, c.podsCreated)
		}
	})
}

func TestARestoreNamesTheClaimsThatAPodStillLacks(t *testing.T) {
	backup := backUp(t)
	inCluster(t, func(c *cluster) {
		var said strings.Builder
		p, cluster := c.command()
		cluster.Notify = func(_ notice.Kind, text string) { said.WriteString(text) }
		_, err := selective.Restore(p.Context, repository.Backup{Archive: bytes.NewReader(backup)}, selective.Config{
			Cluster: cluster, Namespace: "shop", Claim: "data", ToNode: "b", Overwrite: true, Objects: dynamic.NewForConfigOrDie(c.config(p)),
		})
		if want := "pod shop/db cannot start until its claim shop/log is on node b too"; err != nil || !strings.Contains(said.String(), want) {
			c.Errorf("got %v and %q, want %q", err, &said, want)
		}
	})
}
