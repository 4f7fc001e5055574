package beneath

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Root creates, renames and removes files beneath a directory. It is an os.Root without the methods that open a file
// of unknown type or change attributes by name; Pin replaces those.
type Root struct {
	nameOperations
	root *os.Root
}

// nameOperations are the methods of os.Root that are safe for every file type.
type nameOperations interface {
	Mkdir(name string, perm fs.FileMode) error
	MkdirAll(name string, perm fs.FileMode) error
	Symlink(target, name string) error
	Link(target, name string) error
	Rename(from, to string) error
	Remove(name string) error
	RemoveAll(name string) error // it crosses mount points, so the tree must not be one that a container sees
	Readlink(name string) (string, error)
	Stat(name string) (fs.FileInfo, error)
	Lstat(name string) (fs.FileInfo, error)
	Close() error
}

// OpenRoot opens the directory dir.
func OpenRoot(dir string) (*Root, error) {
	return newRoot(os.OpenRoot(filepath.Clean(dir) + "/")) // without the slash, a FIFO would block the call
}

func newRoot(root *os.Root, err error) (*Root, error) {
	if err != nil {
		return nil, err
	}
	return &Root{root, root}, nil
}

// Sub opens a directory beneath the root as a root.
func (r *Root) Sub(name string) (*Root, error) {
	return newRoot(r.root.OpenRoot(name + "/.")) // without the dot, a FIFO would block the call
}

// Pin pins the named file without following a final symlink.
func (r *Root) Pin(name string) (*Handle, error) {
	// Clean removes a trailing slash, with which the kernel would follow the symlink.
	return newHandle(r.root.OpenFile(filepath.Clean(name), pinFlags, 0))
}

// Names returns the sorted names in the root directory.
func (r *Root) Names() ([]string, error) {
	dir, err := r.Pin(".")
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return dir.Names()
}

// Open opens a regular file for reading, without following a final symlink. The caller must bound what it reads.
func (r *Root) Open(name string) (*os.File, error) { return r.openRegular(name, os.O_RDONLY) }

// Create creates a regular file for writing. It fails with fs.ErrExist if the name is taken, even by a symlink.
func (r *Root) Create(name string, perm fs.FileMode) (*os.File, error) {
	return r.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
}

// Update opens an existing regular file for writing, without following a final symlink.
func (r *Root) Update(name string) (*os.File, error) { return r.openRegular(name, os.O_WRONLY) }

// Append opens a regular file for appending, and creates it if it is missing.
func (r *Root) Append(name string, perm fs.FileMode) (*os.File, error) {
	file, err := r.root.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE|os.O_EXCL, perm)
	if errors.Is(err, fs.ErrExist) {
		return r.openRegular(name, os.O_WRONLY|os.O_APPEND)
	}
	return file, err
}

func (r *Root) openRegular(name string, flags int) (*os.File, error) {
	h, err := r.Pin(name)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	file, err := h.openRegular(flags)
	return file, pathError("open", name, err)
}

// Mknod creates a FIFO or a device. The mode and the device number are those of mknod(2).
func (r *Root) Mknod(name string, mode uint32, device uint64) error {
	dir, err := r.Pin(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	return pathError("mknod", name, unix.Mknodat(dir.fd(), filepath.Base(name), mode, int(device)))
}
