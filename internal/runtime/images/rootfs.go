package images

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/errdefs"

	"github.com/proa-project/proa/internal/sys/beneath"
)

// Each container has a directory under containers/ with these entries:
//
//	image     the ID of its image
//	layers    the cached layers below it (absent if there are none)
//	fs        upper directory of the overlay mount (absent in a read-only view)
//	work      work directory of the overlay mount
//	volume-*  a volume of the container, on the file system of this directory
//
// A container's directory is created under a temporary name (newPrefix) and renamed when it is complete.
const (
	imageFile    = "image"
	layersFile   = "layers"
	volumePrefix = "volume-"
	newPrefix    = ".new-"
	oldPrefix    = ".old-"
)

var keyPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]*$`)

// isKey reports whether key is a valid root file system key. Keys are used as directory names.
func isKey(key string) bool { return len(key) <= 201 && keyPattern.MatchString(key) }

// IDMapping maps a range of user or group IDs of a user namespace.
type IDMapping struct {
	ContainerID, HostID, Length uint32
}

// RootFSOptions configures a root file system.
type RootFSOptions struct {
	UIDMappings, GIDMappings []IDMapping
}

// Usage is an amount of disk usage.
type Usage struct {
	Bytes, Inodes int64
}

// ContainersDir returns the directory with the writable layers of containers.
func (s *Store) ContainersDir() string { return filepath.Join(s.config.Root, "containers") }

func (s *Store) containerDir(key string) string { return filepath.Join(s.ContainersDir(), key) }

// Prepare creates a writable root file system on top of an image for the container identified by key, and returns its
// mounts. A second call returns the same mounts.
func (s *Store) Prepare(ctx context.Context, key, imageID string, opts RootFSOptions) ([]mount.Mount, error) {
	dirs, err := s.acquire(ctx, key, imageID, opts)
	if err != nil {
		return nil, fmt.Errorf("prepare root file system %s: %w", key, err)
	}
	if err := s.createContainerDir(key, imageID, dirs, opts); err != nil {
		s.release(ctx, key)
		return nil, fmt.Errorf("prepare root file system %s: %w", key, err)
	}
	return s.mounts(key, dirs, opts), nil
}

// View is like Prepare but creates a read-only root file system.
func (s *Store) View(ctx context.Context, key, imageID string, opts RootFSOptions) ([]mount.Mount, error) {
	dirs, err := s.acquire(ctx, key, imageID, opts)
	if err != nil {
		return nil, fmt.Errorf("prepare view %s: %w", key, err)
	}
	if err := s.createDir(key, imageID, dirs, nil); err != nil {
		s.release(ctx, key)
		return nil, fmt.Errorf("prepare view %s: %w", key, err)
	}
	options := append([]string{"ro"}, mappingOptions(opts)...)
	switch len(dirs) {
	case 0:
		// An image without layers: mount an empty directory.
		empty := filepath.Join(s.containerDir(key), "fs")
		if err := os.MkdirAll(empty, 0o755); err != nil {
			return nil, err
		}
		return []mount.Mount{{Type: "bind", Source: empty, Options: append(options, "rbind")}}, nil
	case 1:
		return []mount.Mount{{Type: "bind", Source: dirs[0], Options: append(options, "rbind")}}, nil
	}
	options = append(append(options, "lowerdir="+strings.Join(dirs, ":")), overlayOptions()...)
	return []mount.Mount{{Type: "overlay", Source: "overlay", Options: options}}, nil
}

// createContainerDir creates the writable directories. Mode and owner are those of the image's root directory.
func (s *Store) createContainerDir(key, imageID string, dirs []string, opts RootFSOptions) error {
	return s.createDir(key, imageID, dirs, func(dir string) error {
		mode, uid, gid := fs.FileMode(0o755), 0, 0
		if len(dirs) > 0 {
			fi, err := os.Stat(dirs[0])
			if err != nil {
				return err
			}
			st := fi.Sys().(*syscall.Stat_t)
			mode, uid, gid = fi.Mode(), int(st.Uid), int(st.Gid)
		}
		uid, gid = hostID(uid, opts.UIDMappings), hostID(gid, opts.GIDMappings)
		upper := filepath.Join(dir, "fs")
		if err := os.Mkdir(upper, 0o755); err != nil {
			return err
		}
		if mode != fs.ModeDir|0o755 {
			if err := os.Chmod(upper, mode); err != nil {
				return err
			}
		}
		if uid != 0 || gid != 0 {
			if err := os.Lchown(upper, uid, gid); err != nil {
				return err
			}
		}
		return os.Mkdir(filepath.Join(dir, "work"), 0o711)
	})
}

// createDir atomically creates a container's directory, containing the image ID file and any entries that fill creates.
func (s *Store) createDir(key, imageID string, lowerDirs []string, fill func(dir string) error) (err error) {
	dir := s.containerDir(key)
	if _, err := os.Stat(dir); err == nil {
		// The directory is being reused. Remove the "incompat" marker that an overlay mount with the volatile option
		// leaves behind, because it blocks a second mount. This is safe after a clean unmount.
		return os.RemoveAll(filepath.Join(dir, "work", "work", "incompat"))
	}
	tmp := s.containerDir(newPrefix + key)
	defer func() {
		if err != nil {
			os.RemoveAll(tmp)
		}
	}()
	if err := os.Mkdir(tmp, 0o711); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(tmp, imageFile), []byte(imageID), 0o600); err != nil {
		return err
	}
	if err := recordLayers(tmp, lowerDirs); err != nil {
		return err
	}
	if fill != nil {
		if err := fill(tmp); err != nil {
			return err
		}
	}
	return os.Rename(tmp, dir)
}

// MakeVolume creates an empty volume directory for the container identified by key and returns its path. Prepare must
// be called first. The volume is not on an overlay, so it can store nested containers. Release removes it.
// A second call returns the same directory.
func (s *Store) MakeVolume(key, name string) (string, error) {
	dir := filepath.Join(s.containerDir(key), volumePrefix+name)
	if err := os.Mkdir(dir, 0o755); err != nil && !os.IsExist(err) {
		return "", fmt.Errorf("make volume: %w", err)
	}
	return dir, nil
}

// hostID maps an ID of the container to the host. Unmapped IDs are returned unchanged.
func hostID(id int, mappings []IDMapping) int {
	for _, m := range mappings {
		if off := int64(id) - int64(m.ContainerID); off >= 0 && off < int64(m.Length) {
			return int(int64(m.HostID) + off)
		}
	}
	return id
}

// Release removes a container's root file system, which must be unmounted. An unknown key is not an error. The files
// are deleted in the background.
func (s *Store) Release(ctx context.Context, key string) error {
	if !isKey(key) {
		return fmt.Errorf("key %q: %w", key, errdefs.ErrInvalidArgument)
	}
	old := s.containerDir(oldPrefix + key)
	err := os.Rename(s.containerDir(key), old)
	if errors.Is(err, fs.ErrExist) { // an earlier directory with this key is still being deleted
		if err = beneath.Remove(old); err == nil {
			err = os.Rename(s.containerDir(key), old)
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("release root file system %s: %w", key, err)
	}
	s.release(ctx, key)
	if err == nil {
		s.background(func(context.Context) { s.removeDir(old) })
	}
	return nil
}

func (s *Store) removeDir(dir string) {
	if err := beneath.Remove(dir); err != nil {
		s.config.Log.Error("Failed to remove a container's files", "dir", dir, "err", err)
	}
}

// RootFSUsage returns the disk use of the writable layer of the container identified by key.
func (s *Store) RootFSUsage(ctx context.Context, key string) (Usage, error) {
	if !isKey(key) {
		return Usage{}, fmt.Errorf("key %q: %w", key, errdefs.ErrInvalidArgument)
	}
	if _, err := os.Stat(s.containerDir(key)); err != nil {
		return Usage{}, fmt.Errorf("usage of %s: %w", key, errdefs.ErrNotFound)
	}
	return s.measure(ctx, filepath.Join(s.containerDir(key), "fs"))
}

// measure returns the disk usage of a directory tree that containers write to. It skips unreadable parts instead of
// failing, so that a container cannot hide its usage by causing an error. It fails only if ctx is cancelled.
func (s *Store) measure(ctx context.Context, dir string) (Usage, error) {
	used, err := beneath.Measure(ctx, dir)
	if ctx.Err() != nil {
		return Usage{}, ctx.Err()
	}
	if err != nil {
		s.config.Log.Debug("Disk usage is incomplete", "dir", dir, "err", err)
	}
	return Usage{Bytes: int64(used.Bytes), Inodes: int64(used.Inodes)}, nil
}

// RootFSKeys returns the keys of all root file systems that were prepared and not released.
func (s *Store) RootFSKeys(context.Context) ([]string, error) {
	entries, err := os.ReadDir(s.ContainersDir())
	if err != nil {
		return nil, err
	}
	var keys []string
	for _, e := range entries {
		if isKey(e.Name()) {
			keys = append(keys, e.Name())
		}
	}
	return keys, nil
}

// recoverContainers rebuilds the per-image container counts at startup. It also deletes container directories that the
// previous process left partly created or partly deleted.
func (s *Store) recoverContainers(ctx context.Context) error {
	entries, err := os.ReadDir(s.ContainersDir())
	if err != nil {
		return err
	}
	s.users.mu.Lock()
	defer s.users.mu.Unlock()
	for _, e := range entries {
		dir := s.containerDir(e.Name())
		if !isKey(e.Name()) {
			s.background(func(context.Context) { s.removeDir(dir) })
			continue
		}
		id, err := os.ReadFile(filepath.Join(dir, imageFile))
		if errors.Is(err, fs.ErrNotExist) {
			// Continue with an empty image ID, so that the container can keep running or be replaced.
			s.config.Log.Warn("The image of a container is not known", "container", e.Name())
		} else if err != nil {
			return fmt.Errorf("container %s: %w", e.Name(), err)
		}
		s.users.add(e.Name(), string(id))
	}
	s.background(s.deleteUnusedRetained)
	return nil
}
