package schedule

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/repository"
)

// site is a schedule with a real etcd, a bucket and a clock that the test moves.
type site struct {
	*testing.T
	schedule Schedule
	bucket   *bucket
	now      time.Time

	states      map[string]archive.VolumeState // by volume
	late        bool                           // a missing volume shows only after the copy
	failure     error                          // of any backup with volumes
	retirements int
	copies      int // how often volumes were copied
}

var clearText = []string{settings.NoEncryption}

func newSite(t *testing.T, kv clientv3.KV) *site {
	_, err := kv.Delete(t.Context(), recordKey, clientv3.WithPrefix())
	must(t, err)
	s := &site{T: t, bucket: newBucket(), now: noon, states: map[string]archive.VolumeState{"a": archive.Consistent, "b": archive.Consistent}}
	s.schedule = Schedule{
		Settings: settings.Backup{
			Interval: time.Hour, Keep: settings.Keep{Last: 1}, Volumes: true, Recipients: clearText,
			S3Config: configFile(t, "endpoint: https://s3.test\n"+keys),
		},
		Local:  Local{Dir: t.TempDir(), Reserve: func() diskspace.Reserve { return diskspace.Reserve{} }},
		Origin: OriginOf("own", 0), Node: "node", Etcd: kv, Write: s.write, Now: func() time.Time { return s.now }, Started: noon,
		Key:         newKey(t),
		Retirements: func() int { return s.retirements },
		Open:        func() (*Store, error) { return s.bucket.open(t, "https://s3.test", "bucket"), nil }, Log: slog.New(slog.DiscardHandler),
	}
	return s
}

func newKey(t *testing.T) func() (*age.HybridIdentity, error) {
	key, path := new(ServerKey), t.TempDir()+"/key"
	return func() (*age.HybridIdentity, error) { return key.Load(path) }
}

func (s *site) write(
	_ context.Context, w io.Writer, contents Contents, _ func() (*repository.Increment, error),
) (claims []archive.Record, err error) {
	if contents == StateOnly {
		return nil, writeEmptyBackup(w)
	}
	var incomplete error
	for _, volume := range slices.Sorted(maps.Keys(s.states)) {
		claims = append(claims, archive.Record{Volume: volume, State: s.states[volume]})
		if claims[len(claims)-1].Failed() && contents == AllVolumes {
			incomplete = ErrIncomplete
		}
	}
	if incomplete != nil && !s.late && slices.Contains(slices.Collect(maps.Values(s.states)), archive.Missing) {
		return nil, incomplete
	}
	s.copies++
	return claims, errors.Join(writeEmptyBackup(w), incomplete, s.failure)
}

func writeEmptyBackup(w io.Writer) error {
	compressor, err := zstd.NewWriter(w)
	if err != nil {
		return err
	}
	files := tar.NewWriter(compressor)
	err = files.WriteHeader(&tar.Header{Name: "backup.json", Size: 2})
	_, writeErr := io.WriteString(files, "{}")
	return errors.Join(err, writeErr, files.WriteHeader(&tar.Header{Name: "end"}), files.Close(), compressor.Close())
}

// pass runs the schedule for a time, and checks the backups and alarms afterwards.
func (s *site) pass(d time.Duration, backups, alarms string) {
	s.Helper()
	for end := s.now.Add(d); s.now.Before(end); {
		delay, err := s.schedule.step(s.Context())
		must(s.T, err)
		s.now = s.now.Add(min(delay, end.Sub(s.now)))
	}

	var got []string
	for _, name := range slices.Sorted(maps.Keys(s.bucket.objects)) {
		o, _ := parseName(name)
		got = append(got, fmt.Sprint(o.Sequence, ":", o.Contents))
	}
	var reasons []string
	_, health := s.schedule.Status(s.Context())
	for _, alarm := range health.Alarms {
		reasons = append(reasons, alarm.Reason)
	}
	if strings.Join(got, " ") != backups || strings.Join(reasons, " ") != alarms {
		s.Fatalf("got the backups %q and the alarms %v, want %q and %q", got, health.Alarms, backups, alarms)
	}
}

func TestScheduleStopsAlthoughItsStorageHangs(t *testing.T) {
	t.Parallel()
	db, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir() + "/etcd", NoFsync: true})
	must(t, err)
	defer db.Close()

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	s := newSite(t, db.Client()).schedule
	s.Ready = func() bool { return true }
	s.Open = func() (*Store, error) {
		stop()
		<-t.Context().Done()
		return nil, errors.New("the file server is back")
	}

	stopped := make(chan struct{})
	go func() {
		s.Run(ctx)
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-time.After(time.Minute):
		t.Error("the schedule waits for its storage, and so would the server's exit")
	}
}

func TestSchedule(t *testing.T) {
	t.Parallel()
	db, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir() + "/etcd", NoFsync: true})
	must(t, err)
	defer db.Close()

	for name, story := range map[string]func(*site){
		"a missing volume stops no backup, and is saved soon after it returns": func(s *site) {
			s.states["b"] = archive.Missing
			s.pass(2*time.Hour+time.Minute, "1:volumes 4:partial", "BackupIncomplete")
			if st, _ := s.schedule.Status(s.Context()); len(st.Lacking) != 1 || st.Lacking[0].LastConsistent != 1 || s.copies != 4 {
				s.Errorf("got the lacking volumes %+v and %d copies, want b with its copy in backup 1, and one copy an hour", st.Lacking, s.copies)
			}
			s.states["b"] = archive.Consistent
			s.pass(maxRetry+time.Minute, "5:volumes", "")
		},
		"a volume that is missed late causes no copies between backups": func(s *site) {
			s.states["b"] = archive.Missing
			s.late = true
			s.pass(time.Hour, "1:volumes 2:partial", "BackupIncomplete")
			if s.copies != 3 {
				s.Errorf("got %d copies, want 3", s.copies)
			}
		},
		"the last good copy of each claim stays until the claim is deleted": func(s *site) {
			s.states["a"] = archive.Changed
			s.pass(2*time.Hour, "1:volumes 3:partial", "BackupIncomplete")
			s.states["b"] = archive.Changed
			s.pass(time.Hour, "1:volumes 3:partial 4:partial", "BackupIncomplete")
			s.states["a"] = archive.Missing
			s.pass(2*time.Hour, "1:volumes 3:partial 4:partial 6:partial", "BackupIncomplete")
			delete(s.states, "a")
			s.states["b"] = archive.Consistent
			s.pass(time.Hour, "7:volumes", "")
		},
		"a last good copy that is gone is not named": func(s *site) {
			s.states["b"] = archive.Missing
			s.pass(time.Minute, "1:volumes 2:partial", "BackupIncomplete")
			maps.DeleteFunc(s.bucket.objects, func(name string, _ []byte) bool { return SequenceOf(name) == 1 })
			s.pass(time.Second, "2:partial", "BackupIncomplete")
			if st, _ := s.schedule.Status(s.Context()); st.Lacking[0].LastConsistent != 0 {
				s.Errorf("got %+v, want no copy of b", st.Lacking)
			}
		},
		"retired keys make a backup due": func(s *site) {
			s.pass(time.Minute, "2:volumes", "")
			s.retirements++
			if status, _ := s.schedule.Status(s.Context()); !status.RetiredKeys {
				s.Error("the status does not report the retired keys in the last backup")
			}
			s.pass(time.Minute, "3:volumes", "")
			if status, _ := s.schedule.Status(s.Context()); status.RetiredKeys {
				s.Error("the status reports retired keys in a backup with the new ones")
			}
			s.pass(time.Minute, "3:volumes", "")
		},
		"retired keys count as backed up while the record is new or unreadable": func(s *site) {
			s.retirements++
			s.pass(time.Minute, "2:volumes", "")
			restored := s.schedule
			restored.Origin.Incarnation++
			if status, _ := restored.Status(s.Context()); !status.RetiredKeys {
				s.Error("the status reports new keys before the first backup")
			}
			unreadable, cancel := context.WithCancel(s.Context())
			cancel()
			if status, _ := s.schedule.Status(unreadable); !status.RetiredKeys {
				s.Error("the status reports new keys without the record")
			}
		},
		"the last good copy outlives a mistake in --backup-to": func(s *site) {
			s.states["a"] = archive.Changed
			s.pass(time.Hour, "1:volumes 2:partial", "BackupIncomplete")

			mistaken := s.schedule
			mistaken.Settings.To.Name = "typo"
			mistaken.Open = func() (*Store, error) { return nil, errors.New("no such bucket") }
			_, err := mistaken.step(s.Context())
			must(s.T, err)
			s.pass(time.Hour, "1:volumes 3:partial", "BackupIncomplete")
		},
		"claims that are never good keep only the last complete backup": func(s *site) {
			s.states["c"], s.states["d"] = archive.Changed, archive.Excluded
			s.pass(3*time.Hour, "1:volumes 4:partial", "BackupIncomplete")
			delete(s.states, "c")
			s.pass(time.Hour, "5:volumes", "")
		},
		"the state is saved while the volumes fail, although the clock was set back": func(s *site) {
			s.now = s.now.AddDate(-1, 0, 0)
			s.failure = errors.New("input/output error")
			s.pass(time.Hour, "1:volumes 2:state", "BackupFailed")
		},
		"without recipients, backups stay on the server until there are some": func(s *site) {
			wantLocal := func(want ...Contents) {
				got := slices.DeleteFunc(slices.Clone(allContents), func(c Contents) bool { return !fspath.Exists(s.schedule.Local.path(c)) })
				if !slices.Equal(got, want) {
					s.Fatalf("got the local backups %v, want %v", got, want)
				}
			}
			s.schedule.Settings.Recipients = nil
			s.pass(2*time.Hour, "1:volumes", "BackupNotUploaded")
			wantLocal(AllVolumes)

			s.states["a"] = archive.Changed
			s.pass(time.Hour, "1:volumes", "BackupNotUploaded BackupIncomplete")
			wantLocal(SomeVolumes, AllVolumes)

			s.states["a"] = archive.Consistent
			s.schedule.Settings.Recipients = clearText
			s.pass(time.Second, "2:volumes", "")
			wantLocal()
		},
		"the state is saved once an interval while the volumes fail": func(s *site) {
			s.failure = errors.New("input/output error")
			s.pass(time.Hour, "1:volumes 2:state", "BackupFailed")
			s.pass(time.Hour, "1:volumes 3:state", "BackupFailed")
			s.failure = nil
			s.pass(maxRetry+time.Second, "5:volumes", "") // the state was due again first
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, db.Client())
			s.pass(time.Hour, "1:volumes", "")
			story(s)
		})
	}
}
