package schedule

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

func TestBackupsFollowTheirShare(t *testing.T) {
	for name, c := range map[string]struct {
		mounts    []string // of the known backups, in order
		listed    []int    // their indexes
		mount     string
		isAllowed bool
	}{
		"the share is empty":                   {[]string{"/mnt"}, nil, "/mnt", true},
		"it is unmounted":                      {[]string{"/mnt"}, nil, "/", false},
		"it is mounted after the first backup": {[]string{"/"}, nil, "/mnt", true},
		"and is then unmounted":                {[]string{"/", "/mnt"}, []int{0}, "/", false},
		"an older copy has taken its place":    {[]string{"/mnt", "/mnt"}, []int{0}, "/", true},
		"an earlier release has written":       {[]string{""}, nil, "/mnt", false},
	} {
		l, v := ledger{}, survey{mount: c.mount, files: listing{}}
		for i, mount := range c.mounts {
			o := Object{Sequence: int64(i + 1)}
			l[o.Name()] = ledgerEntry{backup: o, Size: 1, Mount: mount}
		}
		for _, i := range c.listed {
			o := Object{Sequence: int64(i + 1)}
			v.backups = append(v.backups, o)
			v.files[o.Name()] = fileInfo{}
		}
		if err := checkMounted(record{To: "/mnt/proa"}, l, v); (err == nil) != c.isAllowed {
			t.Errorf("%s: got %v, want it to be allowed: %v", name, err, c.isAllowed)
		}
		if !c.isAllowed {
			continue
		}

		l.followMount(v)
		for name, e := range l {
			if len(c.listed) > 0 && e.Mount != c.mount {
				t.Errorf("%s stays on %s, so a failed backup would stop all later ones", name, e.Mount)
			}
		}
	}
}

func TestALockThatNeverEndsRaisesAnAlarm(t *testing.T) {
	var r record
	for _, step := range []struct {
		at      time.Duration
		lock    error
		isAlarm bool
	}{
		{0, restic.ErrLocked, false},
		{longestLock, restic.ErrLocked, false},
		{longestLock + time.Hour, restic.ErrLocked, true},
		{longestLock + 2*time.Hour, restic.ErrLocked, true},
		{longestLock + 3*time.Hour, nil, false},
		{longestLock + 4*time.Hour, restic.ErrLocked, false},
		{-1000 * longestLock, restic.ErrLocked, false},
		{-998 * longestLock, restic.ErrLocked, true},
	} {
		r = r.swept(nil, step.lock, nil, noon.Add(step.at))
		if strings.Contains(r.Good.Error, "locked") != step.isAlarm {
			t.Errorf("after %v: got the alarm %q, want one: %v", step.at, r.Good.Error, step.isAlarm)
		}
	}
}

func TestABackupThatWasTruncatedBeforeAnUpgradeIsNotGood(t *testing.T) {
	t.Parallel()
	db, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir() + "/etcd", NoFsync: true})
	must(t, err)
	defer db.Close()

	for name, hasSum := range map[string]bool{"with a checksum": true, "empty, without one": false} {
		t.Run(name, func(t *testing.T) {
			d := newDepot(newSite(t, db.Client()))
			d.schedule.Settings.Keep.Last = 100
			d.backUp()
			file := d.firstObject()
			whole, err := os.ReadFile(file)
			must(t, err)

			var size int64
			if hasSum {
				size = 10
				r, err := d.schedule.beginRound(t.Context())
				must(t, err)
				sums := map[string][]byte{digest(filepath.Base(file)): r.ledger[filepath.Base(file)].Sum}
				_, err = db.Client().Put(t.Context(), recordKey+"/kept/"+d.schedule.Origin.Cluster, encode(map[string]any{"sums": sums}))
				must(t, err)
			}
			must(t, os.Truncate(file, size))
			d.rollBack()
			d.content[2] = d.content[1]
			d.content[1] = ""
			d.check()
			d.want("1 2", "BackupDamaged")

			must(t, os.WriteFile(file, whole, 0o600))
			d.now = d.now.Add(damageAlarm)
			d.backUp()
			d.want("1 2 3", "")
		})
	}
}
