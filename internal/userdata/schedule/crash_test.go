package schedule

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/userdata/datatest"
)

// faultyMedium makes each change of a medium a step, and each listing.
type faultyMedium struct {
	medium
	process *datatest.Process
}

// stepOf names the kind of a file, such as "data" or "index".
func stepOf(op, name string) string {
	parts := strings.Split(name, "/")
	if len(parts) == 1 && op == "list" {
		return "list repository"
	} else if len(parts) == 1 {
		return op + " backup"
	}
	return op + " " + parts[1]
}

func (m faultyMedium) List(ctx context.Context) (all []Object, _ error) {
	err := m.process.Do("list backups", func() (err error) {
		all, err = m.medium.List(ctx)
		return err
	})
	return all, err
}

func (m faultyMedium) put(ctx context.Context, name string, content io.Reader) (size int64, _ error) {
	err := m.process.Do(stepOf("put", name), func() (err error) {
		size, err = m.medium.put(ctx, name, content)
		return err
	})
	return size, err
}

func (m faultyMedium) remove(ctx context.Context, o Object) error {
	return m.process.Do("remove backup", func() error { return m.medium.remove(ctx, o) })
}

func (m faultyMedium) putFile(ctx context.Context, name string, data []byte) error {
	return m.process.Do(stepOf("put", name), func() error { return m.medium.putFile(ctx, name, data) })
}

func (m faultyMedium) listFiles(ctx context.Context, dir string) (sizes listing, _ error) {
	err := m.process.Do(stepOf("list", dir), func() (err error) {
		sizes, err = m.medium.listFiles(ctx, dir)
		return err
	})
	return sizes, err
}

func (m faultyMedium) removeFile(ctx context.Context, name string) error {
	return m.process.Do(stepOf("remove", name), func() error { return m.medium.removeFile(ctx, name) })
}

// runAs returns the depot's schedule in a process.
func (d *depot) runAs(p *datatest.Process) Schedule {
	s := d.schedule
	s.Open = func() (*Store, error) {
		store := Directory{Path: d.dir, FS: datatest.Healthy(p.Context).FS()}.Open()
		store.medium = faultyMedium{store.medium, p}
		return store, nil
	}
	return s
}

// checkBackups checks that each backup in the storage has one of the volume's versions, and returns the last of them.
func (d *depot) checkBackups(versions []string) (latest int) {
	all := d.list()
	if len(all) == 0 {
		d.Fatal("no backup is left")
	}
	for _, o := range slices.Backward(all) {
		dir, err := d.restore(o, "node")
		data, _ := os.ReadFile(dir + "/pv/file")
		if latest = slices.Index(versions, string(data)); err != nil || latest < 0 {
			d.Errorf("backup %d cannot be restored: %v", o.Sequence, err)
		}
	}
	return latest
}

// The backup with the fault makes the first one expire, and so prunes the repository. While a step hangs, the server loses the
// lead, and its successor backs up and prunes.
func TestABackupAndItsPruneSurviveAFaultAtEachStep(t *testing.T) {
	t.Parallel()
	db, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir() + "/etcd", NoFsync: true})
	must(t, err)
	defer db.Close()

	faults := datatest.NewFaults(datatest.Fail, datatest.LoseResponse, datatest.Hang, datatest.Kill(""))
	faults.Try(t, func(t *testing.T, trial *datatest.Trial) {
		d := newDepot(newSite(t, db.Client()))
		d.schedule.Settings.Keep.Last = 1
		d.change("constant", 1<<10)
		var versions []string
		backUp := func(p *datatest.Process) {
			versions = append(versions, d.change("file", 20<<10+len(versions)))
			if r, _ := d.schedule.load(t.Context()); r.Running.Node != "" { // this step only records the interruption
				_, _ = d.runAs(p).step(p.Context)
			}
			d.now = d.now.Add(time.Hour)
			_, _ = d.runAs(p).step(p.Context) // the checks show what has become of it
		}

		healthy := datatest.Healthy(t.Context())
		backUp(healthy)
		leader := trial.Start(t.Context(), "leader")
		trial.Meanwhile = func() {
			leader.Stop()
			backUp(healthy)
		}
		backUp(leader)
		if latest := d.checkBackups(versions); !trial.HasFault() && latest != 1 {
			t.Fatal("there is no new backup")
		}

		backUp(healthy)
		if latest := d.checkBackups(versions); latest != len(versions)-1 || len(d.list()) != 1 {
			t.Errorf("the next attempt leaves %d backups, up to version %d of %d", len(d.list()), latest, len(versions)-1)
		}
		if len(d.glob("restic_*/snapshots/*")) > 1 { // one without a backup stays until that would have expired
			backUp(healthy)
		}
		for pattern, want := range map[string]int{"*.unfinished": 0, "restic_*/tmp/*": 0, "restic_*/locks/*": 0, "restic_*/snapshots/*": 1} {
			d.wantCount(pattern, want)
		}
		if _, health := d.schedule.Status(t.Context()); len(health.Alarms) > 0 {
			t.Errorf("got the alarms %v", health.Alarms)
		}
	})
}
