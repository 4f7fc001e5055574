package beneath

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/beneath/beneathtest"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func TestDepthIsNotLimitedByDescriptorsOrPathLength(t *testing.T) {
	var limit unix.Rlimit
	must(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &limit))
	must(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 64, Max: limit.Max}))
	defer func() { must(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)) }()

	for name, remove := range map[string]func(string) error{"Remove": Remove, "Purge": Purge} {
		root := t.TempDir()
		beneathtest.Nest(t, root, 600, 1<<20)
		must(t, os.MkdirAll(filepath.Join(root, strings.Repeat("directory/", 2*heldLevels), "sibling"), 0o700))
		if used, err := Measure(t.Context(), root); err != nil || used.Inodes != 603 || used.Bytes < 1<<20 {
			t.Errorf("Measure: %+v, %v", used, err)
		}
		if err := remove(root); err != nil || exists(root) {
			t.Errorf("%s: the tree remains: %v", name, err)
		}
	}
}

func TestLinksAndFIFOsAreNotOpened(t *testing.T) {
	root, outside := t.TempDir(), t.TempDir()
	must(t, os.WriteFile(filepath.Join(outside, "file"), nil, 0o600))
	must(t, os.Symlink(outside, filepath.Join(root, "link")))
	must(t, unix.Mkfifo(filepath.Join(root, "fifo"), 0o600))
	if used, err := Measure(t.Context(), root); err != nil || used.Inodes != 3 {
		t.Errorf("Measure: %+v, %v", used, err)
	}
	must(t, Remove(root))
	must(t, Remove(root))
	if exists(root) || !exists(filepath.Join(outside, "file")) {
		t.Error("Remove followed the link or left the tree")
	}
}

func TestHardLinksCountOnce(t *testing.T) {
	root := t.TempDir()
	must(t, os.WriteFile(filepath.Join(root, "file"), make([]byte, 100_000), 0o600))
	before, err := Measure(t.Context(), root)
	must(t, err)
	must(t, os.Link(filepath.Join(root, "file"), filepath.Join(root, "link")))
	after, err := Measure(t.Context(), root)
	if err != nil || after != before || before.Bytes < 100_000 || before.Inodes != 2 {
		t.Errorf("before the link %+v, after %+v, %v", before, after, err)
	}
}

func TestWalkDoesNotClimbOutOfAMovedDirectory(t *testing.T) {
	root, outside := t.TempDir(), t.TempDir()
	deep := filepath.Join(root, strings.Repeat("d/", 2*heldLevels), "moved")
	must(t, os.MkdirAll(deep, 0o700))
	must(t, os.WriteFile(filepath.Join(deep, "file"), nil, 0o600))
	err := walkEntries(t.Context(), root, func(e entry) error {
		if e.name == "file" {
			return os.Rename(deep, filepath.Join(outside, "moved"))
		}
		if e.name == "moved" {
			t.Error("an entry outside the tree was visited")
		}
		return nil
	})
	if !errors.Is(err, errMoved) {
		t.Errorf("got %v, want errMoved", err)
	}
}

// Needs root.
func TestNoWalkEntersMountsBelowItsRoot(t *testing.T) {
	hosttest.NeedRoot(t)
	root := t.TempDir()
	point := filepath.Join(root, "mount")
	file := filepath.Join(point, "file")
	must(t, os.Mkdir(point, 0o700))
	must(t, unix.Mount("tmpfs", point, "tmpfs", 0, ""))
	defer func() { must(t, unix.Unmount(point, unix.MNT_DETACH)) }()
	must(t, os.WriteFile(file, nil, 0o600))

	for dir, inodes := range map[string]uint64{root: 1, point: 2} {
		if used, err := Measure(t.Context(), dir); err != nil || used.Inodes != inodes {
			t.Errorf("Measure %s: %+v, %v", dir, used, err)
		}
		if err := Remove(dir); !errors.Is(err, unix.EXDEV) || !exists(file) {
			t.Errorf("Remove %s: got %v, want EXDEV and the file untouched", dir, err)
		}
	}
	if err := Purge(root); !errors.Is(err, unix.EXDEV) || !exists(file) {
		t.Errorf("Purge: got %v, want EXDEV and the file untouched", err)
	}
	if err := Purge(point); err != nil || exists(file) {
		t.Errorf("Purge: the file remains: %v", err)
	}
}

func TestMakePrivateRestrictsExistingDirectory(t *testing.T) {
	dir := t.TempDir()
	must(t, os.Chmod(dir, 0o755))
	must(t, MakePrivate(dir))
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("got %v, %v", info, err)
	}
}

// overlayfs leaves such a directory, and a rootless cluster's user must be able to purge it. Needs root.
func TestAnUnreadableEmptyDirectoryIsRemoved(t *testing.T) {
	runtime.LockOSThread() // the thread exits with the test, and its user with it
	must(t, unix.Setfsuid(65534))
	root, err := os.MkdirTemp("/tmp", "tree")
	must(t, err)
	must(t, os.Mkdir(filepath.Join(root, "work"), 0))
	if err := Purge(root); err != nil || exists(root) {
		t.Errorf("the tree remains: %v", err)
	}
}

// Needs root.
func TestALargeDirectoryIsRemovedUpToItsMounts(t *testing.T) {
	hosttest.NeedRoot(t)
	root, outside := t.TempDir(), filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(outside, []byte("kept"), 0o600))
	for i := range 100 {
		name := filepath.Join(root, strconv.Itoa(i))
		must(t, os.WriteFile(name, nil, 0o600))
		must(t, os.Symlink(filepath.Dir(outside), name+".link"))
		must(t, os.MkdirAll(name+".d/below", 0o700))
	}
	point := filepath.Join(root, "50")
	must(t, unix.Mount(outside, point, "", unix.MS_BIND, ""))
	defer func() { must(t, unix.Unmount(point, unix.MNT_DETACH)) }()

	err := Remove(root)
	left, _ := os.ReadDir(root)
	if data, _ := os.ReadFile(point); !errors.Is(err, unix.EXDEV) || len(left) != 1 || string(data) != "kept" || !exists(outside) {
		t.Errorf("got %v with %v left, and %q in the mounted file; want EXDEV, and that file alone", err, left, data)
	}
}
