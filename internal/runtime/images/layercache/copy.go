package layercache

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/containerd/continuity/fs"
	"github.com/containerd/continuity/sysx"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/tree"
)

// Add copies a verified layer from the directory from into the cache unless it is there, and holds it.
func (u *User) Add(ctx context.Context, chainID, parent, from string) error {
	if err := u.Hold(ctx, chainID); !errors.Is(err, ErrMissing) {
		return err
	}
	w, err := u.Begin(ctx)
	if err != nil {
		return err
	}
	defer w.Close()
	if err := CopyTree(ctx, from, w.Dir()); err != nil {
		return err
	}
	_, err = w.Publish(ctx, chainID, parent)
	return err
}

// CopyTree copies a tree whose files never change to the missing or empty directory to, with hard links if possible.
func CopyTree(ctx context.Context, from, to string) error {
	if err := linkTree(ctx, from, to); err == nil || ctx.Err() != nil {
		return err
	}
	if err := tree.Remove(to); err != nil {
		return err
	}
	return fs.CopyDir(to, from, fs.WithXAttrErrorHandler(func(_, _, _ string, err error) error {
		if errors.Is(err, unix.ENOTSUP) { // as when a layer is unpacked
			return nil
		}
		return err
	}))
}

func linkTree(ctx context.Context, from, to string) error {
	entries, err := os.ReadDir(from)
	if err := errors.Join(err, ctx.Err(), mkdir(to)); err != nil {
		return err
	}
	for _, e := range entries {
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		if e.IsDir() {
			err = linkTree(ctx, source, target)
		} else {
			err = os.Link(source, target)
		}
		if err != nil {
			return err
		}
	}
	return copyAttributes(from, to)
}

// copyAttributes copies the owner, mode, xattrs and times of a directory.
func copyAttributes(from, to string) error {
	var st unix.Stat_t
	if err := unix.Lstat(from, &st); err != nil {
		return err
	}
	attrs, err := xattrs(from)
	err = errors.Join(err, os.Lchown(to, int(st.Uid), int(st.Gid)), unix.Chmod(to, st.Mode&0o7777))
	for name, value := range attrs {
		err = errors.Join(err, unix.Lsetxattr(to, name, []byte(value), 0))
	}
	return errors.Join(err, unix.UtimesNano(to, []unix.Timespec{st.Atim, st.Mtim}))
}

// xattrs returns the xattrs of a file, except for its SELinux label, which depends on its location.
func xattrs(path string) (map[string]string, error) {
	all, err := sysx.LListxattr(path)
	if err != nil && !errors.Is(err, unix.ENOTSUP) {
		return nil, &os.PathError{Op: "listxattr", Path: path, Err: err}
	}
	attrs := map[string]string{}
	for _, name := range all {
		value, err := sysx.LGetxattr(path, name)
		if err != nil {
			return nil, &os.PathError{Op: "getxattr", Path: path, Err: err}
		}
		attrs[name] = string(value)
	}
	delete(attrs, "security.selinux")
	return attrs, nil
}

// CopyTo copies those of the named layers that exist to a new cache, for the store in root. It does not flush them.
func (c *Cache) CopyTo(ctx context.Context, to *Cache, root string, layers []string) error {
	user, err := to.User(root)
	if err := errors.Join(err, to.Create()); err != nil {
		return err
	}
	for _, name := range layers {
		if errors.Is(c.has(name), ErrMissing) || to.has(name) == nil {
			continue
		}
		if err := CopyTree(ctx, c.entry(name), to.entry(name)); err != nil {
			return err
		}
	}
	return user.Adopt(ctx, layers)
}
