package cri

import (
	"archive/tar"
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/whiteout"
)

// writableLayer returns the directory with the changes to an existing container's image.
func (m *containerCreation) writableLayer(ctx context.Context, imageID string) (string, error) {
	mounts, err := m.s.cfg.Images.Prepare(ctx, m.id, imageID, m.snapshotOptions())
	if err != nil {
		return "", err
	}
	for _, mount := range mounts {
		for _, option := range mount.Options {
			if upper, found := strings.CutPrefix(option, "upperdir="); found {
				return upper, nil
			}
		}
	}
	return m.s.rootfs(m.id), nil // the image has no layers
}

// writeLayer writes a directory as a tar archive, and converts the whiteouts of overlayfs to those of an OCI layer.
// Unlike containerd's differ, it is safe while a container changes the directory. merged is the mount whose upper
// directory dir is, if there is one.
func writeLayer(ctx context.Context, w io.Writer, dir, merged string) error {
	root, err := beneath.Pin(dir)
	if err != nil {
		return err
	}
	defer root.Close()

	buffered := bufio.NewWriterSize(w, 1<<20)
	layer := layerWriter{Writer: tar.NewWriter(buffered), merged: merged, linked: map[inode]string{}}
	if err := layer.addChildren(ctx, root, ""); err != nil {
		return err
	}
	return errors.Join(layer.Close(), buffered.Flush())
}

type layerWriter struct {
	*tar.Writer
	merged string
	linked map[inode]string // the first name of each file that has several
}

type inode struct{ device, number uint64 }

func (w layerWriter) addChildren(ctx context.Context, dir *beneath.Handle, dirName string) error {
	// This bounds the recursion and its descriptors.
	if len(dirName) > unix.PathMax {
		return fmt.Errorf("%.100s…: %w", dirName, syscall.ENAMETOOLONG)
	}
	names, err := dir.Names()
	if err != nil {
		return fspath.IgnoreNotExist(err)
	}

	for _, name := range names {
		child, err := dir.Child(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := errors.Join(w.add(ctx, child, path.Join(dirName, name)), child.Close(), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func (w layerWriter) add(ctx context.Context, file *beneath.Handle, name string) (err error) {
	info := file.Info()
	if info.Mode()&fs.ModeSocket != 0 {
		return nil // tar has no type for it
	}

	var target string
	if file.IsSymlink() {
		if target, err = file.Readlink(); err != nil {
			return err
		}
	}
	header, err := tar.FileInfoHeader(info, target)
	if err != nil {
		return err
	}
	header.Name = name
	header.ModTime = header.ModTime.Truncate(time.Second) // rounding would date a new file in the future
	header.Uname = ""                                     // the host's names do not apply
	header.Gname = ""

	xattrs, err := file.Xattrs()
	if err != nil {
		return err
	}
	header.PAXRecords = paxRecords(xattrs)

	// A kernel may default to redirect_dir and metacopy, which leave a renamed or chmodded file's contents in the image.
	_, isRedirect := xattrs[whiteout.XattrPrefix()+"redirect"]
	_, isMetacopy := xattrs[whiteout.XattrPrefix()+"metacopy"]
	if isRedirect || isMetacopy {
		if file, err = w.pinMerged(name); err != nil {
			return fspath.IgnoreNotExist(err)
		}
		defer file.Close()
	}

	switch {
	case header.Typeflag == tar.TypeChar && header.Devmajor == 0 && header.Devminor == 0:
		return w.WriteHeader(&tar.Header{Name: path.Join(path.Dir(name), whiteout.Prefix+path.Base(name))})
	case info.IsDir():
		return w.addDirectory(ctx, file, header, isRedirect || xattrs[whiteout.OpaqueXattr()] == "y")
	case info.Mode().IsRegular():
		return w.addRegular(ctx, file, header)
	}
	return w.WriteHeader(header)
}

// paxRecords returns a file's xattrs, except for those that depend on its location and those that PAX cannot name.
func paxRecords(xattrs map[string]string) map[string]string {
	records := map[string]string{}
	for name, value := range xattrs {
		isLocal := name == "security.selinux" || strings.HasPrefix(name, whiteout.XattrPrefix())
		if !isLocal && !strings.Contains(name, "=") {
			records["SCHILY.xattr."+name] = value
		}
	}
	return records
}

func (w layerWriter) pinMerged(name string) (*beneath.Handle, error) {
	root, err := beneath.Pin(w.merged)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.Descend(name)
}

func (w layerWriter) addDirectory(ctx context.Context, dir *beneath.Handle, header *tar.Header, isOpaque bool) error {
	header.Name += "/"
	if err := w.WriteHeader(header); err != nil {
		return err
	}
	if isOpaque {
		if err := w.WriteHeader(&tar.Header{Name: header.Name + whiteout.Opaque}); err != nil {
			return err
		}
	}
	return w.addChildren(ctx, dir, header.Name)
}

func (w layerWriter) addRegular(ctx context.Context, file *beneath.Handle, header *tar.Header) error {
	if stat := file.Info().Sys().(*syscall.Stat_t); stat.Nlink > 1 {
		id := inode{stat.Dev, stat.Ino}
		if first, isWritten := w.linked[id]; isWritten {
			header.Typeflag = tar.TypeLink
			header.Linkname = first
			header.Size = 0
			return w.WriteHeader(header)
		}
		w.linked[id] = header.Name
	}

	f, err := file.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	defer context.AfterFunc(ctx, func() { _ = f.Close() })() // a sparse file may be larger than the disk

	if err := w.WriteHeader(header); err != nil {
		return err
	}
	// The header has fixed the size, so a file that has shrunk since is padded.
	_, err = io.CopyN(w, io.MultiReader(f, zeros{}), header.Size)
	return err
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// createUnnamed creates a file in dir that disappears with its process, unless it is published.
func createUnnamed(dir string) (*os.File, error) {
	return os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
}

// publish gives a file of createUnnamed a name. A file that has the name keeps it until then.
func publish(f *os.File, name string) error {
	if err := f.Sync(); err != nil {
		return err
	}

	err := linkUnnamed(f, name)
	if errors.Is(err, fs.ErrExist) { // only a rename replaces a file
		temporary := filepath.Join(filepath.Dir(name), "checkpoint-"+rand.Text()+".tar")
		if err = linkUnnamed(f, temporary); err == nil {
			defer func() { _ = os.Remove(temporary) }() // it is gone unless the rename fails
			err = os.Rename(temporary, name)
		}
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(name))
}

func linkUnnamed(f *os.File, name string) error {
	if err := unix.Linkat(unix.AT_FDCWD, fmt.Sprint("/proc/self/fd/", f.Fd()), unix.AT_FDCWD, name, unix.AT_SYMLINK_FOLLOW); err != nil {
		return &os.PathError{Op: "link", Path: name, Err: err}
	}
	return nil
}
