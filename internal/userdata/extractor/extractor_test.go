package extractor

import (
	"archive/tar"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/beneath/beneathtest"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/userdata/entry"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestExtractionStaysInItsDirectory(t *testing.T) {
	hosttest.NeedRoot(t)
	for _, kind := range []byte{tar.TypeReg, tar.TypeDir, tar.TypeSymlink, tar.TypeFifo} {
		beneathtest.Race{Path: "pv/file", Setup: beneathtest.Empty, Operation: func(dir string) error {
			x, err := Open(dir)
			if err != nil {
				return err
			}
			defer x.Close()
			header := &tar.Header{Name: "pv/file", Typeflag: kind, Linkname: "target", Mode: 0o777, Uid: 1, ModTime: time.Unix(1, 0)}
			return errors.Join(x.Extract(header, strings.NewReader("")), x.Finish())
		}}.Run(t)
	}
}

func TestNestedDirectoriesAreOpenedOnce(t *testing.T) {
	dir := t.TempDir()
	x, err := Open(dir)
	check(t, err)
	defer x.Close()

	var first *beneath.Root
	for depth := 1; depth <= 200; depth++ {
		check(t, x.Extract(&tar.Header{Name: strings.Repeat("d/", depth), Typeflag: tar.TypeDir, Mode: 0o750, Uid: -1, Gid: -1}, nil))
		if depth == 2 {
			first = x.entered[0].Root
		}
	}
	if len(x.entered) != 199 || x.entered[0].Root != first {
		t.Errorf("%d directories are open, want all ancestors, each from its first use", len(x.entered))
	}
	check(t, x.Finish())
	if info, err := os.Stat(dir + strings.Repeat("/d", 200)); err != nil || info.Mode().Perm() != 0o750 {
		t.Errorf("the innermost directory is %v, %v; want the mode 0750", info, err)
	}
}

func TestAttributeThatTheFilesystemCannotHoldStopsNoRestore(t *testing.T) {
	hosttest.NeedRoot(t)
	dir := t.TempDir()
	script := `truncate -s 16M "$1" && mkfs.ext4 -q "$1" && mount -o loop "$1" "$0"`
	if out, err := exec.Command("sh", "-c", script, dir, t.TempDir()+"/disk").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Cleanup(func() { check(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	x, err := Open(dir)
	check(t, err)
	defer x.Close()

	xattrs := map[string]string{"user.large": strings.Repeat("m", 5000), "btrfs.compression": "zstd", accessACL: "?", "user.small": "kept"}
	header := entry.Header("file", entry.Metadata{Mode: unix.S_IFREG | 0o664}, entry.Details{Xattrs: xattrs})
	check(t, x.Extract(header, strings.NewReader("")))
	check(t, x.Finish())

	file, err := x.Root.Pin("file")
	check(t, err)
	defer file.Close()
	if mode := file.Info().Mode(); !file.HasXattr("user.small", "kept") || x.lost.Load() != 3 || mode != 0o604 {
		t.Errorf("got %d lost attributes and the mode %v, want 3 of 4, and no access for the group", x.lost.Load(), mode)
	}
}

func TestAFilesystemThatIgnoresChownFailsTheRestore(t *testing.T) {
	hosttest.NeedRoot(t)
	dir := t.TempDir()
	if out, err := exec.Command("bindfs", "--chown-ignore", "--chgrp-ignore", t.TempDir(), dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Cleanup(func() { check(t, unix.Unmount(dir, unix.MNT_DETACH)) })

	for _, kind := range []byte{tar.TypeReg, tar.TypeDir, tar.TypeSymlink, tar.TypeFifo} {
		for i, owner := range [][2]int{{0, 0}, {1001, 0}, {0, 1001}} {
			x, err := Open(dir)
			check(t, err)
			header := &tar.Header{Name: fmt.Sprint(kind, "-", i), Typeflag: kind, Linkname: "target", Mode: 0o700, Uid: owner[0], Gid: owner[1]}
			err = errors.Join(x.Extract(header, strings.NewReader("")), x.Finish())
			x.Close()
			if isLost := i > 0; strings.Contains(fmt.Sprint(err), "ignores chown") != isLost || err != nil && !isLost {
				t.Errorf("type %c, owner %v: got %v, want an error only if the owner is lost", kind, owner, err)
			}
		}
	}
}
