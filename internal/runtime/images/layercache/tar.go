package layercache

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/containerd/continuity/sysx"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/whiteout"
)

var tarTypes = map[uint32]byte{
	unix.S_IFREG: tar.TypeReg, unix.S_IFDIR: tar.TypeDir, unix.S_IFLNK: tar.TypeSymlink,
	unix.S_IFCHR: tar.TypeChar, unix.S_IFBLK: tar.TypeBlock, unix.S_IFIFO: tar.TypeFifo,
}

// layerWriter turns an unpacked layer into an OCI layer archive. containerd's writer is not used, because it needs the
// layer mounted and drops most xattrs.
type layerWriter struct {
	tar   *tar.Writer
	root  string
	names map[uint64]string // inode → first name, for files with several links
}

func writeLayer(ctx context.Context, w io.Writer, root string) error {
	l := layerWriter{tar: tar.NewWriter(w), root: root, names: map[uint64]string{}}
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		return l.write(path)
	})
	if err != nil {
		return err
	}
	return l.tar.Close()
}

func (l layerWriter) write(path string) error {
	h, err := l.header(path)
	if err != nil {
		return err
	}
	attrs, err := xattrs(path)
	if err != nil {
		return err
	}
	opaque := h.Typeflag == tar.TypeDir && attrs[whiteout.OpaqueXattr()] == "y"
	if opaque {
		delete(attrs, whiteout.OpaqueXattr())
	}
	// Write the xattrs for hard links too: extracting a link calls chown again, which clears file capabilities.
	for name, value := range attrs {
		h.PAXRecords["SCHILY.xattr."+name] = value
	}
	if err := l.tar.WriteHeader(h); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if opaque {
		return l.tar.WriteHeader(&tar.Header{Name: filepath.Join(h.Name, whiteout.Opaque), Typeflag: tar.TypeReg})
	}
	if h.Size == 0 {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(l.tar, f)
	return err
}

func (l layerWriter) header(path string) (*tar.Header, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	name, err := filepath.Rel(l.root, path)
	if err != nil {
		return nil, err
	}
	st := info.Sys().(*syscall.Stat_t)
	h := &tar.Header{
		Format: tar.FormatPAX, Typeflag: tarTypes[st.Mode&unix.S_IFMT], Name: name, Mode: int64(st.Mode & 0o7777),
		Uid: int(st.Uid), Gid: int(st.Gid), ModTime: info.ModTime(), PAXRecords: map[string]string{},
		Devmajor: int64(unix.Major(st.Rdev)), Devminor: int64(unix.Minor(st.Rdev)),
	}
	switch {
	case h.Typeflag == tar.TypeChar && st.Rdev == 0:
		h.Typeflag, h.Name = tar.TypeReg, filepath.Join(filepath.Dir(name), whiteout.Prefix+filepath.Base(name))
	case h.Typeflag == tar.TypeSymlink:
		h.Linkname, err = os.Readlink(path)
	case h.Typeflag == tar.TypeReg && l.names[st.Ino] != "":
		h.Typeflag, h.Linkname = tar.TypeLink, l.names[st.Ino]
	case h.Typeflag == tar.TypeReg:
		h.Size = st.Size
		if st.Nlink > 1 {
			l.names[st.Ino] = name
		}
	}
	return h, err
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
