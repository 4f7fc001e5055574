// Package judge tests the schedule of backups against a restore from its storage, as that is now.
//
// It runs the real schedule on a directory, with a fake etcd and the clock of package synctest. After each random Event,
// once the schedule has settled:
//
//   - each backup that the status calls good restores exactly;
//   - there is an alarm if, and only if, the last backup is not good, or something needs the user;
//   - the storage holds at most twice the data that the kept backups need.
package judge

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/collector"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/disk"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/schedule"
)

const interval, keep = 12 * time.Hour, 3

// Event is something that happens to a cluster or its storage.
type Event struct {
	Name   string
	Happen func(*Site)
}

// files has the content of a volume's files, by name.
type files map[string]string

// Site is a cluster with one volume, and the directory of its backups.
type Site struct {
	*testing.T
	Rand *rand.Rand
	Dir  string

	node     layout.Layout
	schedule schedule.Schedule // as a server without faults has it
	stop     func()            // ends the leader's term
	running  sync.WaitGroup
	expectations

	mu       sync.Mutex
	offset   time.Duration // of the clock
	volume   files
	attempts []files          // what each attempt has read
	written  []string         // the names of the backups, in order
	contents map[string]files // by those names
	quota    int64            // in bytes, or 0
	// thaw, if set, makes the storage hang until it is closed, after it has served that many more operations.
	thaw      chan struct{}
	untilHang int
}

// Run lets that many events happen. The seed chooses them, but the names in a repository are random.
func Run(t *testing.T, seed uint64, steps int, events []Event) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, seed)
		defer func() {
			s.resume()
			s.stop()
			s.running.Wait()
		}()

		s.change("constant", 4<<10)
		s.lead()
		s.settle()
		for range keep - 1 {
			s.NextBackup()
		}
		for step := range steps {
			event := events[s.Rand.IntN(len(events))]
			t.Logf("step %d: %s", step, event.Name)
			event.Happen(s)
			s.settle()
		}
	})
}

func newSite(t *testing.T, seed uint64) *Site {
	s := &Site{
		T: t, Rand: rand.New(rand.NewPCG(seed, 0)), Dir: filepath.Join(t.TempDir(), "backups"), node: datatest.Layout(t),
		stop: func() {}, volume: files{}, contents: map[string]files{},
	}
	key, err := age.GenerateHybridIdentity()
	datatest.Check(t, err)
	datatest.Check(t, os.Mkdir(s.Dir, 0o700))

	s.schedule = schedule.Schedule{
		Settings: settings.Backup{
			To: settings.Bucket{Dir: s.Dir}, Interval: interval, Keep: settings.Keep{Last: keep}, Volumes: true,
			Recipients: []string{settings.NoEncryption},
		},
		Origin: schedule.OriginOf("judge", 0), Etcd: newEtcd(), Local: schedule.Local{Dir: t.TempDir()},
		Key:   func() (*age.HybridIdentity, error) { return key, nil },
		Ready: func() bool { return true }, Retirements: func() int { return 0 },
		Now: s.now, Started: s.now(), Log: slog.New(slog.DiscardHandler),
	}
	return s
}

func (s *Site) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *Site) now() (now time.Time) {
	s.locked(func() { now = time.Now().Add(s.offset).Round(0) })
	return now
}

// lead replaces the leader, without waiting for the former one.
func (s *Site) lead() {
	s.stop()
	ctx, stop := context.WithCancel(s.Context())
	s.stop = stop

	var read files // by this leader's last attempt
	leader := s.schedule
	leader.Node = fmt.Sprint("m", s.Rand.IntN(3))
	leader.Write = func(
		ctx context.Context, w io.Writer, contents schedule.Contents, open func() (*repository.Increment, error),
	) ([]archive.Record, error) {
		if contents == schedule.StateOnly {
			read = files{}
			return nil, archive.Write(w, func(w *archive.Writer) error { return w.Info(archive.Info{Node: "n"}) })
		}
		s.locked(func() {
			read = maps.Clone(s.volume)
			s.attempts = append(s.attempts, read)
		})
		return s.write(ctx, w, open)
	}
	intercept := func(op, path string, do func() error) error {
		if op != "sync" {
			s.awaitStorage()
			return do()
		}
		return s.accept(path, &read)
	}
	leader.Open = func() (*schedule.Store, error) {
		return schedule.Directory{Path: s.Dir, FS: disk.FS{Intercept: intercept}}.Open(), nil
	}
	s.running.Go(func() { leader.Run(ctx) })
}

func (s *Site) write(ctx context.Context, w io.Writer, open func() (*repository.Increment, error)) ([]archive.Record, error) {
	into, err := open()
	if err != nil {
		return nil, err
	}
	request, err := into.Parent(ctx, "n")
	if err != nil {
		return nil, err
	}
	parent, err := repository.ReadParent(&request)
	if err != nil {
		return nil, err
	}

	var base bytes.Buffer
	options := archiver.VolumeOptions{Selective: true, Parent: parent}
	if err := archiver.WriteVolumes(ctx, &base, s.node, archive.Info{Node: "n"}, options); err != nil {
		return nil, err
	}
	return collector.Merge(ctx, w, collector.Parts{Base: &base, Into: into})
}

func (s *Site) awaitStorage() {
	var thaw chan struct{}
	s.locked(func() {
		s.untilHang--
		if s.untilHang < 0 {
			thaw = s.thaw
		}
	})
	if thaw != nil {
		<-thaw
	}
}

// accept stands for the sync of a file that has been written. It enforces the quota, and notes what a backup must restore.
func (s *Site) accept(path string, read *files) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isFile := !filepath.IsAbs(path); isFile && s.quota > 0 && s.size("") > s.quota {
		return syscall.ENOSPC
	}
	if name, isBackup := strings.CutSuffix(path, ".unfinished"); isBackup {
		s.contents[name] = *read
		s.written = append(s.written, name)
	}
	return nil
}

// resume ends a hang.
func (s *Site) resume() {
	s.locked(func() {
		if s.thaw != nil {
			close(s.thaw)
		}
		s.thaw = nil
	})
}

// change replaces a file of the volume by data that does not compress.
func (s *Site) change(name string, size int) {
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(s.Rand.Uint32())
	}
	datatest.Write(s.T, filepath.Join(s.node.Storage(), "pv", name), string(data))
	s.locked(func() { s.volume[name] = string(data) })
}

// Files returns the sorted paths of the files in the storage that contain a text.
func (s *Site) Files(containing string) (paths []string) {
	_ = filepath.WalkDir(s.Dir, func(path string, entry os.DirEntry, err error) error { // the directory may have vanished
		if err == nil && !entry.IsDir() && strings.Contains(strings.TrimPrefix(path, s.Dir), containing) {
			paths = append(paths, path)
		}
		return nil
	})
	slices.Sort(paths)
	return paths
}

func (s *Site) size(containing string) (size int64) {
	for _, path := range s.Files(containing) {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
	}
	return size
}
