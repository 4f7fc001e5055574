package beneath

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const (
	// heldLevels is the number of top directory levels that stay open during a walk. A deeper directory is closed while
	// its children are walked, and reopened through "..".
	heldLevels = 16
	// readBatch is the number of directory entries read at a time.
	readBatch = 100_000
)

// entry is a file or directory of a tree. It is valid only during the call that receives it.
type entry struct {
	name   string // base name
	parent int
	isDir  bool
}

// Walk calls visit for every entry in the tree at root in post-order, ending with root itself. It skips mounts below
// root and entries that disappear during the walk. A missing root is not an error. Walk continues after errors and
// returns the first one.
//
// A container can nest directories beyond PATH_MAX and beyond the file descriptor limit, so every step is relative to
// the parent's descriptor, and few descriptors stay open. The Handle is closed when visit returns.
func Walk(ctx context.Context, root string, visit func(*Handle) error) error {
	return walkEntries(ctx, root, func(e entry) error {
		h, err := pinAt(e.parent, e.name)
		if err != nil {
			return err
		}
		defer h.Close()
		return visit(h)
	})
}

func walkEntries(ctx context.Context, root string, visit func(entry) error) error {
	w := walker{visit: visit, enterRootMount: true}
	return w.run(ctx, root)
}

// walker is the state of one depth-first traversal.
type walker struct {
	visit func(entry) error
	// enterRootMount allows root to be a mount point. Mount points below root are never crossed.
	enterRootMount bool
	// removes is true if the walk deletes the tree. In that mode, skipping a mount point is an error (EXDEV).
	// Unreadable directories are still passed to visit, because an empty one can be removed without reading it.
	removes bool

	stack []level // stack[0] is the parent of root
	err   error   // the first error
}

// level is a directory on the path from root to the current position.
type level struct {
	name    string
	dir     *os.File // nil while temporarily closed; see heldLevels
	id      fileID   // recorded when dir is closed, to verify it on reopening
	subdirs []string // still to be walked
}

type fileID struct{ device, inode uint64 }

func (w *walker) run(ctx context.Context, root string) error {
	root = filepath.Clean(root)
	return w.runAt(ctx, filepath.Dir(root), filepath.Base(root))
}

// runAt walks the tree with the given name in dir.
func (w *walker) runAt(ctx context.Context, dir, root string) error {
	parent, err := os.OpenFile(dir, unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		w.fail(err)
		return w.err
	}
	w.stack = []level{{dir: parent}}
	defer w.closeAll()
	w.add(root)
	for ctx.Err() == nil {
		switch top := w.top(); {
		case len(top.subdirs) > 0:
			name := top.subdirs[0]
			top.subdirs = top.subdirs[1:]
			w.descend(ctx, name)
		case len(w.stack) > 1:
			w.ascend()
		default:
			return w.err
		}
	}
	return ctx.Err()
}

func (w *walker) top() *level { return &w.stack[len(w.stack)-1] }

func (w *walker) fail(err error) {
	if !errors.Is(err, fs.ErrNotExist) {
		w.err = cmp.Or(w.err, err)
	}
}

func (w *walker) closeAll() {
	for _, l := range w.stack {
		if l.dir != nil {
			l.dir.Close()
		}
	}
}

// add visits an entry of the current directory, or queues it if it is a directory.
func (w *walker) add(name string) {
	if dir := w.openOrVisit(name); dir != nil {
		dir.Close()
		w.top().subdirs = append(w.top().subdirs, name)
	}
}

// openOrVisit opens and returns the named entry if it is a directory that the walk should enter. Otherwise it returns
// nil, after calling w.visit if the entry is a file. O_DIRECTORY avoids opening devices and FIFOs. RESOLVE_NO_XDEV
// detects a mount point without accessing the mounted file system, which could hang.
func (w *walker) openOrVisit(name string) *os.File {
	parent := int(w.top().dir.Fd())
	resolve := uint64(unix.RESOLVE_NO_XDEV)
	if w.enterRootMount && len(w.stack) == 1 {
		resolve = 0
	}
	fd, err := openat2(parent, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, resolve)
	switch {
	case err == nil:
		return os.NewFile(uintptr(fd), name)
	case errors.Is(err, unix.ENOTDIR), errors.Is(err, unix.ELOOP):
		w.fail(w.visit(entry{name: name, parent: parent}))
	case errors.Is(err, unix.EACCES) && w.removes:
		w.fail(w.visit(entry{name: name, parent: parent, isDir: true}))
	case !errors.Is(err, unix.EXDEV) || w.removes:
		w.fail(&fs.PathError{Op: "open", Path: name, Err: err})
	}
	return nil
}

// descend enters a subdirectory of the current directory and reads it.
func (w *walker) descend(ctx context.Context, name string) {
	dir := w.openOrVisit(name)
	if dir == nil {
		return
	}
	if parent := w.top(); len(w.stack) > heldLevels {
		parent.id = idOf(parent.dir)
		parent.dir.Close()
		parent.dir = nil
	}
	w.stack = append(w.stack, level{name: name, dir: dir})
	for ctx.Err() == nil {
		names, err := dir.Readdirnames(readBatch)
		if w.removes {
			names = unlinkFiles(int(dir.Fd()), names)
		}
		for _, name := range names {
			w.add(name)
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				w.fail(err)
			}
			return
		}
	}
}

// errMoved reports that part of the tree was skipped because a directory was moved.
var errMoved = errors.New("directory was moved during the walk")

// ascend returns to the parent directory, and then calls w.visit for the directory that it just left.
func (w *walker) ascend() {
	child := *w.top()
	defer child.dir.Close()
	w.stack = w.stack[:len(w.stack)-1]
	if parent := w.top(); parent.dir == nil {
		if parent.dir = openParent(child.dir, parent.id); parent.dir == nil {
			// The directory was moved, possibly out of the tree. Resume at the deepest directory that is still open.
			w.stack = w.stack[:heldLevels]
			w.fail(&fs.PathError{Op: "walk", Path: child.name, Err: errMoved})
			return
		}
	}
	w.fail(w.visit(entry{name: child.name, parent: int(w.top().dir.Fd()), isDir: true}))
}

// openParent returns the parent of dir, or nil if that is no longer the expected directory.
func openParent(dir *os.File, want fileID) *os.File {
	fd, err := unix.Openat(int(dir.Fd()), "..", unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	parent := os.NewFile(uintptr(fd), "..")
	if id := idOf(parent); id != want || id == (fileID{}) {
		parent.Close()
		return nil
	}
	return parent
}

// idOf returns the identity of a file, or the zero value if it is unknown.
func idOf(f *os.File) fileID {
	var stat unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &stat); err != nil {
		return fileID{}
	}
	return fileID{stat.Dev, stat.Ino}
}
