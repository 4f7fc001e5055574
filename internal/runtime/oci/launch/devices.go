package launch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	devices "github.com/opencontainers/cgroups/devices/config"
	"golang.org/x/sys/unix"
)

// deviceTypes maps device types to mknod(2) file types.
var deviceTypes = map[devices.Type]uint32{
	devices.BlockDevice: unix.S_IFBLK, devices.CharDevice: unix.S_IFCHR, devices.FifoDevice: unix.S_IFIFO,
}

// makeDevices creates the device files, and the links that every container has in /dev.
func (r *rootfs) makeDevices(all []*devices.Device) error {
	for _, d := range all {
		if d.Path == "" || filepath.Clean(d.Path) == "/dev/ptmx" { // skip rules without a device file, and /dev/ptmx, which becomes a symlink below
			continue
		}
		if err := r.makeDevice(d); err != nil {
			return fmt.Errorf("device %s: %w", d.Path, err)
		}
	}
	dev, err := r.deviceDirectory("/dev")
	if err != nil {
		return err
	}
	if err := unix.Unlinkat(dev, "ptmx", 0); err != nil && err != unix.ENOENT {
		return err
	}
	links := map[string]string{
		"/dev/ptmx": "pts/ptmx", "/dev/fd": "/proc/self/fd",
		"/dev/stdin": "/proc/self/fd/0", "/dev/stdout": "/proc/self/fd/1", "/dev/stderr": "/proc/self/fd/2",
	}
	if _, err := os.Stat("/proc/kcore"); err == nil {
		links["/dev/core"] = "/proc/kcore"
	} else if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for path, to := range links {
		if err := r.link(path, to); err != nil {
			return &os.PathError{Op: "link", Path: path, Err: err}
		}
	}
	return nil
}

// deviceDirectory opens or creates a directory for device files. The directory must be on the container's private /dev
// mount, which no other process can modify yet. In a volume, another container could swap a device file while it is
// being set up.
func (r *rootfs) deviceDirectory(path string) (int, error) {
	dir, err := r.directory(path, unix.RESOLVE_NO_SYMLINKS)
	if err != nil {
		return -1, err
	}
	var own, found unix.Stat_t
	if err := errors.Join(unix.Fstat(r.dev, &own), unix.Fstat(dir, &found)); err != nil {
		return -1, err
	}
	if own.Dev != found.Dev {
		return -1, unsupported("device files in a volume at " + path)
	}
	return dir, nil
}

func (r *rootfs) makeDevice(d *devices.Device) error {
	kind, known := deviceTypes[d.Type]
	if !known {
		return unsupported("type " + string(d.Type))
	}
	number, err := d.Mkdev()
	if err != nil {
		return err
	}
	dir, err := r.deviceDirectory(filepath.Dir(d.Path))
	if err != nil {
		return err
	}
	name := filepath.Base(d.Path)
	err = unix.Mknodat(dir, name, kind|uint32(d.FileMode.Perm()), int(number))
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	if err != nil {
		return err
	}
	return unix.Fchownat(dir, name, int(d.Uid), int(d.Gid), unix.AT_SYMLINK_NOFOLLOW)
}
