package binaries

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

func TestExtractedBinariesRunDespiteNoexecMounts(t *testing.T) {
	hosttest.NeedRoot(t)
	script := &fstest.MapFile{Data: []byte("#!/bin/sh\n")}
	payload := fstest.MapFS{"payload/proa-keeper": script, "payload/pause": script}
	for name, c := range map[string]struct{ data, run uintptr }{
		"executable data directory": {0, unix.MS_NOEXEC},
		"noexec data directory":     {unix.MS_NOEXEC, 0},
		"both noexec":               {unix.MS_NOEXEC, unix.MS_NOEXEC},
	} {
		t.Run(name, func(t *testing.T) {
			l := layout.Layout{Data: tmpfs(t, c.data), Run: tmpfs(t, c.run)}
			for range 2 { // also after a restart
				dir, err := extract(payload, l)
				if err != nil {
					t.Fatal(err)
				}
				if err := exec.Command(filepath.Join(dir, "proa-keeper")).Run(); err != nil {
					t.Error(err)
				}
				if strings.HasPrefix(dir, l.Data) != (c.data == 0) {
					t.Errorf("extracted into %s, with the data directory %s", dir, l.Data)
				}
			}
		})
	}
}

func tmpfs(t *testing.T, flags uintptr) string {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", flags, ""); err != nil {
		t.Fatalf("this test needs root: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

func TestOtherUsersCanExecutePause(t *testing.T) {
	payload := fstest.MapFS{"payload/proa-keeper": {Data: []byte("keeper")}, "payload/pause": {Data: []byte("pause")}}
	l := layout.Layout{Data: t.TempDir(), Run: t.TempDir()}
	for _, file := range []string{"a new file", "the file of an earlier release"} {
		dir, err := extract(payload, l)
		if err != nil {
			t.Fatal(err)
		}
		pause := filepath.Join(dir, "pause")
		if info, err := os.Stat(pause); err != nil || info.Mode().Perm() != 0o755 {
			t.Errorf("%s: got %v, %v", file, info, err)
		}
		if err := errors.Join(os.WriteFile(pause, []byte("earlier"), 0o700), os.Chmod(pause, 0o700)); err != nil {
			t.Fatal(err)
		}
	}
}
