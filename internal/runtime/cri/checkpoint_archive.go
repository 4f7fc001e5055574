package cri

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// These prefix and name the entries with which an OCI layer deletes a file, and the former contents of a directory.
const (
	whiteoutPrefix = ".wh."
	opaqueWhiteout = ".wh..wh..opq"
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
// Unlike containerd's differ, it is safe while a container changes the directory.
func writeLayer(ctx context.Context, w io.Writer, dir string) error {
	root, err := beneath.Pin(dir)
	if err != nil {
		return err
	}
	defer root.Close()

	buffered := bufio.NewWriterSize(w, 1<<20)
	layer := layerWriter{tar.NewWriter(buffered)}
	if err := layer.addChildren(ctx, root, ""); err != nil {
		return err
	}
	return errors.Join(layer.Close(), buffered.Flush())
}

type layerWriter struct{ *tar.Writer }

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

	switch {
	case header.Typeflag == tar.TypeChar && header.Devmajor == 0 && header.Devminor == 0:
		return w.WriteHeader(&tar.Header{Name: path.Join(path.Dir(name), whiteoutPrefix+path.Base(name))})
	case info.IsDir():
		return w.addDirectory(ctx, file, header)
	case info.Mode().IsRegular():
		return w.addRegular(ctx, file, header)
	}
	return w.WriteHeader(header)
}

func (w layerWriter) addDirectory(ctx context.Context, dir *beneath.Handle, header *tar.Header) error {
	header.Name += "/"
	if err := w.WriteHeader(header); err != nil {
		return err
	}
	if dir.HasXattr("trusted.overlay.opaque", "y") {
		if err := w.WriteHeader(&tar.Header{Name: header.Name + opaqueWhiteout}); err != nil {
			return err
		}
	}
	return w.addChildren(ctx, dir, header.Name)
}

func (w layerWriter) addRegular(ctx context.Context, file *beneath.Handle, header *tar.Header) error {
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

// publish gives a file of createUnnamed a name, and replaces the file that has it.
func publish(f *os.File, name string) error {
	if err := f.Sync(); err != nil {
		return err
	}
	if err := unix.Unlink(name); err != nil && err != unix.ENOENT {
		return &os.PathError{Op: "replace", Path: name, Err: err}
	}
	if err := unix.Linkat(unix.AT_FDCWD, fmt.Sprint("/proc/self/fd/", f.Fd()), unix.AT_FDCWD, name, unix.AT_SYMLINK_FOLLOW); err != nil {
		return &os.PathError{Op: "link", Path: name, Err: err}
	}
	return nil
}
