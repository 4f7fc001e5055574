package layercache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/whiteout"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func newCache(t *testing.T) *Cache {
	c := New(filepath.Join(t.TempDir(), "cache"))
	c.NoSync = true
	return c
}

// publish adds a layer for a new user.
func publish(t *testing.T, c *Cache, chainID string, fill func(dir string)) *User {
	t.Helper()
	root := filepath.Join(t.TempDir(), "images")
	must(t, os.Mkdir(root, 0o700))
	u, err := c.User(root)
	must(t, err)
	w, err := u.Begin(t.Context())
	must(t, err)
	defer w.Close()
	fill(w.Dir())
	_, err = w.Publish(t.Context(), chainID, "")
	must(t, err)
	return u
}

func TestEvictable(t *testing.T) {
	const gib = 1 << 30
	now := time.Now()
	for name, c := range map[string]struct {
		each, diskSize, diskFree int64
		age                      time.Duration
		want                     []string
	}{
		"within limits": {each: gib, diskSize: 1000 * gib, diskFree: 9 * gib},
		"too large":     {each: 4 * gib, diskSize: 1000 * gib, diskFree: 500 * gib, want: []string{"oldest"}},
		"disk is full":  {each: gib, diskSize: 20 * gib, diskFree: 2 * gib, want: []string{"oldest", "older"}},
		"too old":       {each: 1, diskSize: 20 * gib, diskFree: 19 * gib, age: maxUnusedAge - time.Hour, want: []string{"oldest"}},
	} {
		at := now.Add(-c.age)
		unused := []unusedLayer{{"older", c.each, at.Add(-time.Minute)}, {"new", c.each, at}, {"oldest", c.each, at.Add(-2 * time.Hour)}}
		if got := evictable(unused, c.diskSize, c.diskFree, now); !slices.Equal(got, c.want) {
			t.Errorf("%s: evicts %v, want %v", name, got, c.want)
		}
	}
}

func TestMissingStoreKeepsItsLayersForADay(t *testing.T) {
	hosttest.NeedRoot(t)
	c := newCache(t)
	u := publish(t, c, "a", func(string) {})
	must(t, os.Remove(filepath.Join(u.dir, anchorFile))) // as on another file system
	hidden := filepath.Dir(u.root)
	must(t, unix.Mount("tmpfs", hidden, "tmpfs", 0, ""))
	defer unix.Unmount(hidden, unix.MNT_DETACH)
	must(t, c.Prune(t.Context()), c.Prune(t.Context()))
	_, err := c.Lookup("a", "")
	must(t, err)

	// Its process is still running, in another mount namespace.
	earlier := time.Now().Add(-missingGrace - time.Minute)
	must(t, os.Chtimes(filepath.Join(u.dir, missingFile), earlier, earlier))
	must(t, unix.Unmount(hidden, unix.MNT_DETACH), u.Sync(t.Context(), func() ([]string, error) { return []string{Name("a")}, nil }))
	must(t, os.Remove(filepath.Join(u.dir, anchorFile)), unix.Mount("tmpfs", hidden, "tmpfs", 0, ""), c.Prune(t.Context()))
	_, err = c.Lookup("a", "")
	must(t, err)

	must(t, os.Chtimes(filepath.Join(u.dir, missingFile), earlier, earlier), c.Prune(t.Context()))
	if _, err := c.Lookup("a", ""); !errors.Is(err, ErrMissing) {
		t.Errorf("the layer is kept forever: %v", err)
	}
}

func TestUnfinishedLayersAreDeletedWhenTheirProcessIsGone(t *testing.T) {
	c := newCache(t)
	w, err := c.begin(t.Context(), nil)
	must(t, err, c.Prune(t.Context()))
	_, err = os.Stat(w.Dir())
	must(t, err, w.lock.Close(), c.Prune(t.Context()))
	if left, _ := names(c.tmpDir()); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestAPartlyDeletedLayerIsReplaced(t *testing.T) {
	c := newCache(t)
	u := publish(t, c, "a", func(string) {})
	must(t, os.Remove(filepath.Join(c.entry(Name("a")), layerFile)))
	if err := u.Hold(t.Context(), "a"); !errors.Is(err, ErrMissing) {
		t.Errorf("Hold: %v", err)
	}
	publish(t, c, "a", func(dir string) { must(t, os.WriteFile(dir+"/file", nil, 0o600)) })
	_, err := os.Stat(c.Files("a") + "/file")
	must(t, err, u.Hold(t.Context(), "a"))
}

func TestOnlyOneProcessClaimsALayer(t *testing.T) {
	c := newCache(t)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	release, err := c.Claim(cancelled, "a")
	must(t, err)
	if _, err := New(c.dir).Claim(cancelled, "a"); !errors.Is(err, context.Canceled) {
		t.Errorf("the second claim did not wait: %v", err)
	}
	release()
	release, err = New(c.dir).Claim(cancelled, "a")
	must(t, err)
	release()
}

// fillWithEverything creates every kind of file that a layer can have. It needs root.
func fillWithEverything(t *testing.T) func(string) {
	return func(dir string) {
		at := func(name string) string { return filepath.Join(dir, name) }
		netRaw := []byte("\x01\x00\x00\x02\x00\x20\x00\x00" + strings.Repeat("\x00", 12))
		must(t,
			os.Mkdir(at("opaque"), 0o750), unix.Setxattr(at("opaque"), whiteout.OpaqueXattr(), []byte("y"), 0), os.Chown(at("opaque"), 7, 8),
			os.WriteFile(at("opaque/ping"), []byte("binary"), 0o755), os.Chown(at("opaque/ping"), 3_000_000, 8), unix.Chmod(at("opaque/ping"), 0o4755),
			unix.Setxattr(at("opaque/ping"), "security.capability", netRaw, 0), unix.Setxattr(at("opaque/ping"), "user.note", []byte("\x00\xff"), 0),
			os.Link(at("opaque/ping"), at("ping\xff")), os.Symlink("/etc/passwd", at("link")),
			unix.Mknod(at("whiteout"), unix.S_IFCHR, 0), unix.Mknod(at("null"), unix.S_IFCHR|0o600, int(unix.Mkdev(1, 3))), unix.Mkfifo(at("fifo"), 0o600),
		)
	}
}

func describe(t *testing.T, root string) (lines []string) {
	t.Helper()
	first := map[uint64]string{}
	must(t, filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		must(t, err)
		name, st := path[len(root):], info.Sys().(*syscall.Stat_t)
		attrs, err := xattrs(path)
		content, _ := os.Readlink(path)
		if info.Mode().IsRegular() {
			data, _ := os.ReadFile(path)
			content = fmt.Sprint(string(data), info.ModTime().UnixNano())
		}
		if first[st.Ino] == "" {
			first[st.Ino] = name
		}
		lines = append(lines, fmt.Sprintf("%q=%q %v %d:%d %d %q %q", name, first[st.Ino], info.Mode(), st.Uid, st.Gid, st.Rdev, attrs, content))
		return err
	}))
	return lines
}

func TestAnArchivePreservesALayer(t *testing.T) {
	hosttest.NeedRoot(t)
	c, restored := newCache(t), newCache(t)
	publish(t, c, "a", fillWithEverything(t))
	must(t, c.AddProof("a", "origin", "proof"))
	var archive bytes.Buffer
	_, saveErr := c.Save(t.Context(), &archive)
	layers, err := restored.Restore(t.Context(), &archive)
	must(t, saveErr, err)
	if proof := restored.Proof("a", "origin"); layers != 1 || proof != "proof" {
		t.Errorf("restored %d layers and the proof %q", layers, proof)
	}
	if diff := cmp.Diff(describe(t, c.Files("a")), describe(t, restored.Files("a"))); diff != "" {
		t.Error(diff)
	}
}

func TestAFullDiskLosesOnlyTheLayersOfDeletedStores(t *testing.T) {
	hosttest.NeedRoot(t)
	disk := t.TempDir()
	must(t, unix.Mount("tmpfs", disk, "tmpfs", 0, "size=4m"))
	defer unix.Unmount(disk, unix.MNT_DETACH)
	c := New(disk + "/cache")
	fill := func(dir string) { must(t, os.WriteFile(dir+"/file", make([]byte, 1<<20), 0o600)) }
	deleted, running := publish(t, c, "a", fill), publish(t, c, "b", fill)
	keeps := func(want int) {
		t.Helper()
		must(t, running.Sync(t.Context(), func() ([]string, error) { return []string{Name("b")}, nil }))
		if u, err := c.Usage(); u.Layers != want || u.UnusedLayers != want-1 {
			t.Fatalf("%+v, %v; want %d layers", u, err, want)
		}
	}
	must(t, os.RemoveAll(filepath.Dir(deleted.root)))
	keeps(2)
	if err := os.WriteFile(disk+"/filler", make([]byte, 4<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	keeps(1)
	fill(disk)
}

func TestACorruptArchiveAddsNoLayer(t *testing.T) {
	hosttest.NeedRoot(t)
	c, restored := newCache(t), newCache(t)
	publish(t, c, "a", fillWithEverything(t))
	var archive bytes.Buffer
	_, err := c.Save(t.Context(), &archive)
	must(t, err)
	good := archive.Bytes()
	corrupt := [][]byte{bytes.Replace(good, []byte("binary"), []byte("binarx"), 1), bytes.Replace(good, []byte(`"a"`), []byte(`"b"`), 1)}
	for at := 0; at < len(good)-len(archiveEnd); at += 397 {
		flipped := slices.Clone(good)
		flipped[at] ^= 1
		corrupt = append(corrupt, flipped, good[:at])
	}
	for i, data := range corrupt {
		_, err := restored.Restore(t.Context(), bytes.NewReader(data))
		left, _ := filepath.Glob(restored.dir + "/*/*")
		if err == nil || len(left) > 0 {
			t.Fatalf("archive %d: %v, left %v", i, err, left)
		}
	}
	if _, err := restored.Restore(t.Context(), bytes.NewReader(good[:len(good)-len(archiveEnd)])); !errors.Is(err, ErrBadArchive) {
		t.Errorf("truncated after a layer: %v", err)
	}
}

func TestChoose(t *testing.T) {
	hosttest.NeedRoot(t)
	disk, foreign, memory := t.TempDir(), t.TempDir(), t.TempDir()
	must(t, unix.Mount("ramfs", memory, "ramfs", 0, ""), os.Mkdir(foreign+"/v1", 0o700), os.Chown(foreign+"/v1", 1234, 1234))
	defer unix.Unmount(memory, unix.MNT_DETACH)
	for name, c := range map[string]struct {
		setting    Setting
		root, want string
	}{
		"nothing":                     {Setting{}, disk, "none"},
		"default":                     {Setting{Default: disk}, disk, disk + "/v1"},
		"off":                         {Setting{Selected: Off, Default: disk}, disk, "none"},
		"default on another disk":     {Setting{Default: disk}, memory, "none"},
		"selected on another disk":    {Setting{Selected: disk}, memory, disk + "/v1"},
		"default of another user":     {Setting{Default: foreign}, disk, "none"},
		"selected of another user":    {Setting{Selected: foreign}, disk, "error"},
		"relative":                    {Setting{Selected: "cache"}, disk, "error"},
		"with a separator of options": {Setting{Selected: disk + "/a,b"}, disk, "error"},
	} {
		got := "none"
		if cache, err := c.setting.Choose(c.root); err != nil {
			got = "error"
		} else if cache != nil {
			got = cache.Dir()
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
