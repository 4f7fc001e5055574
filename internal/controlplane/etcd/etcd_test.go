package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestAcknowledgedWritesAreDurable(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	s := start(t, dir)
	if _, err := s.Client().Put(ctx, "/a", "1"); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	s = start(t, dir)
	got, err := s.Client().Get(ctx, "/a")
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "1" {
		t.Fatalf("after a restart /a = %v, want 1", got.Kvs)
	}
}

func TestSecondOwnerIsRejected(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start(t, dir)
	_, err := Start(t.Context(), Config{Dir: dir})
	if err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Fatalf("second start: %v, want a rejection", err)
	}
}

func TestSnapshot(t *testing.T) {
	t.Parallel()
	ctx, dir := t.Context(), t.TempDir()
	s := start(t, filepath.Join(dir, "old"))
	if _, err := s.Client().Put(ctx, "/a", "1"); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "snapshot")
	writeSnapshot(t, s, file)
	later, err := s.Client().Put(ctx, "/a", "2")
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
	restored := filepath.Join(dir, "new")
	if state, err := Restore(file, restored, slog.Default()); err != nil || state.Keys == 0 {
		t.Fatalf("%+v, %v", state, err)
	}
	s = start(t, restored)
	got, err := s.Client().Get(ctx, "/a")
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "1" {
		t.Fatalf("/a = %v, %v; want 1", got, err)
	}
	// A client that has seen the lost write must not take a new one for it.
	if got.Header.Revision <= later.Header.Revision {
		t.Errorf("the revision is %d, and was %d before the restore", got.Header.Revision, later.Header.Revision)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)/2] ^= 1
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Restore(file, filepath.Join(dir, "other"), slog.Default()); err == nil {
		t.Error("a corrupt snapshot was restored")
	}
}

func writeSnapshot(t *testing.T, s *Store, path string) {
	t.Helper()
	snapshot, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if n, err := snapshot.WriteTo(f); err != nil || n != snapshot.Size() {
		t.Fatalf("wrote %d bytes of %d, %v", n, snapshot.Size(), err)
	}
}

// Each corrupt file is an error that names it, and no crash.
func TestCorruptFilesAreReported(t *testing.T) {
	t.Parallel()
	for name, corruption := range map[string]struct {
		file string
		do   func(path string) error
	}{
		"truncated database": {"snap/db", func(path string) error { return os.Truncate(path, 9000) }},
		"empty database":     {"snap/db", func(path string) error { return os.Truncate(path, 0) }},
		"missing database":   {"snap/db", os.Remove},
		"overwritten database": {"snap/db", func(path string) error {
			info, err := os.Stat(path)
			if err != nil {
				return err
			}
			return os.WriteFile(path, bytes.Repeat([]byte("junk"), int(info.Size()/4)), 0o600)
		}},
		"malformed lease":  {"snap/db", putJunk("lease", "12345678")},
		"malformed member": {"snap/db", putJunk("members", "1")},

		"emptied log":     {"wal/0000000000000000-0000000000000000.wal", func(path string) error { return os.Truncate(path, 0) }},
		"overwritten log": {"wal/0000000000000000-0000000000000000.wal", func(path string) error { return os.WriteFile(path, bytes.Repeat([]byte("junk"), 1000), 0o600) }},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := start(t, dir)
			if _, err := s.Client().Put(t.Context(), "/a", "1"); err != nil {
				t.Fatal(err)
			}
			s.Close()
			if err := corruption.do(filepath.Join(dir, "member", corruption.file)); err != nil {
				t.Fatal(err)
			}
			s, err := Start(t.Context(), Config{Dir: dir, MustExist: true})
			if err == nil {
				s.Close()
				t.Fatal("started")
			}
			if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), dir) {
				t.Errorf("%v, want ErrCorrupt and the directory", err)
			}
			// A start that has panicked leaves a goroutine that is about to create etcd's next log file, by its path.
			if err := os.Rename(memberDir(dir), filepath.Join(dir, "abandoned")); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// With a clock that stands still no election timeout ever expires.
func TestALoneMemberWaitsForNoElectionTimeout(t *testing.T) {
	dir := t.TempDir()
	for _, kind := range []string{"fresh", "again"} {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		s, err := Start(ctx, Config{Dir: dir, tick: time.Hour})
		cancel()
		if err != nil {
			t.Fatalf("%s: %v", kind, err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A member that starts goes over what it has, and is elected after that and not in
// the midst, also where there is little time to do it in.
func TestElectedOnceItHasCaughtUp(t *testing.T) {
	dir := t.TempDir()
	s := start(t, dir)
	for i := range snapshotCount - 100 {
		if _, err := s.Client().Put(t.Context(), fmt.Sprint("/", i), "x"); err != nil {
			t.Fatal(err)
		}
	}
	var busy sync.WaitGroup
	defer busy.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range 4 * runtime.GOMAXPROCS(0) {
		busy.Go(func() {
			for ctx.Err() == nil {
			}
		})
	}
	for range 3 {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s = start(t, dir)
	}
}

// A cluster that has run before does not start on nothing.
func TestAMissingStateIsAnError(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "etcd")
	if _, err := Start(t.Context(), Config{Dir: dir, MustExist: true}); !errors.Is(err, ErrNoState) {
		t.Fatalf("%v, want ErrNoState", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the rejected start created the directory: %v", err)
	}
	if err := start(t, dir).Close(); err != nil {
		t.Fatal(err)
	}
	s, err := Start(t.Context(), Config{Dir: dir, MustExist: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
}

func TestIdentify(t *testing.T) {
	s := start(t, t.TempDir())
	if _, err := s.Identify(t.Context(), "", true); !errors.Is(err, ErrNoState) {
		t.Fatalf("an empty store of a cluster that ran before: %v, want ErrNoState", err)
	}
	id, err := s.Identify(t.Context(), "", false)
	if err != nil || id == "" {
		t.Fatalf("a new cluster: ID %q, %v", id, err)
	}
	for _, known := range []string{"", id} {
		if again, err := s.Identify(t.Context(), known, true); err != nil || again != id {
			t.Errorf("known as %q: %q, %v; want %q", known, again, err, id)
		}
	}
	if _, err := s.Identify(t.Context(), "another", true); !errors.Is(err, ErrOtherCluster) {
		t.Errorf("another cluster's state: %v, want ErrOtherCluster", err)
	}
}

// States that were written before clusters had IDs get one.
func TestIdentifyAnOlderState(t *testing.T) {
	s := start(t, t.TempDir())
	if _, err := s.Client().Put(t.Context(), "/registry/namespaces/default", "x"); err != nil {
		t.Fatal(err)
	}
	if id, err := s.Identify(t.Context(), "", true); err != nil || id == "" {
		t.Fatalf("ID %q, %v", id, err)
	}
}

func TestValidate(t *testing.T) {
	for name, c := range map[string]Config{
		"nothing": {},
		"both":    {Dir: "/x", Endpoints: []string{"http://127.0.0.1:1"}},
	} {
		if c.Validate() == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestNothingIsLeftRunning(t *testing.T) {
	before := goleak.IgnoreCurrent()
	s, err := Start(t.Context(), Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	goleak.VerifyNone(t, before)
}

func start(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := Start(context.Background(), Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	if err := s.Health(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}
