package binaries

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// binaryMode lets all users run the pause binary, because root in a pod's user namespace is unprivileged on the host.
const binaryMode = 0o755

// extract writes the binaries of payload into a directory where they can be executed, and returns that directory.
// An identical file is not rewritten, because it may be running.
func extract(payload fs.FS, l layout.Layout) (string, error) {
	dir, err := executableDir(l)
	if err != nil {
		return "", err
	}
	for _, name := range []string{"proa-keeper", "pause"} {
		want, err := fs.ReadFile(payload, "payload/"+name)
		if err != nil {
			return "", err
		}
		path := filepath.Join(dir, name)
		if have, _ := os.ReadFile(path); bytes.Equal(have, want) {
			continue
		}
		if err := atomicfile.Write(path, want, binaryMode); err != nil {
			return "", err
		}
	}
	return dir, nil
}

// executableDir returns a directory that allows execution, preferring the data directory to the run directory. If both
// are mounted noexec, it mounts a tmpfs that only root can access. `proa down` unmounts the tmpfs.
func executableDir(l layout.Layout) (dir string, err error) {
	for _, parent := range []string{l.Data, l.Run} {
		dir = filepath.Join(parent, "bin")
		var stat unix.Statfs_t
		if err := errors.Join(os.MkdirAll(dir, 0o700), unix.Statfs(dir, &stat)); err != nil {
			return "", err
		}
		if stat.Flags&unix.ST_NOEXEC == 0 {
			return dir, nil
		}
	}
	if err := unix.Mount("proa-bin", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=700"); err != nil {
		return "", fmt.Errorf("%s is mounted noexec, and mounting %s failed: %w", l.Data, dir, err)
	}
	return dir, nil
}
