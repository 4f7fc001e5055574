package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/moby/sys/mountinfo"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/userdata/disk"
)

// Directory is storage on a filesystem. It never creates its own path, which may be missing while a share is not mounted.
type Directory struct {
	Path    string
	Reserve diskspace.Reserve // what its writes leave free
	FS      disk.FS
}

// OpenDirectory returns the store in a directory. Its writes leave the reserve free.
func OpenDirectory(dir string, reserve diskspace.Reserve) *Store {
	return Directory{Path: dir, Reserve: reserve}.Open()
}

// Open returns a store for one operation, such as a backup.
func (d Directory) Open() *Store {
	return &Store{medium: &directory{Directory: d, stalled: func() {}}, place: settings.Bucket{Dir: d.Path}, Close: func() {}}
}

type directory struct {
	Directory
	stalled func()

	first atomic.Pointer[fs.FileInfo] // of the directory that the first operation has found

	writing sync.Mutex // it is held from the check of the free space until the write
	margin  int64      // the largest diskspace.Limit.Margin so far
}

// unfinishedSuffix marks a backup that is being written. The files of a repository are written in its tmpDir.
const unfinishedSuffix, tmpDir = ".unfinished", "tmp"

// patience is how long an operation may take before the directory counts as stalled.
const patience = time.Minute

func (d *directory) onStall(report func()) { d.stalled = report }

func (d *directory) in(ctx context.Context, do func(*beneath.Root) error) error {
	defer time.AfterFunc(patience, d.stalled).Stop()
	return d.inPatiently(ctx, do)
}

func (d *directory) inPatiently(ctx context.Context, do func(*beneath.Root) error) error {
	return d.FS.Do("open", d.Path, func() error {
		root, err := beneath.OpenRoot(d.Path)
		if errors.Is(err, fs.ErrNotExist) { // it must not look like a missing file
			return fmt.Errorf("the directory %s does not exist: mount its filesystem, or create it", d.Path)
		} else if err != nil {
			return err
		}
		defer root.Close()

		if err = d.checkSame(root); err == nil {
			err = ctx.Err()
		}
		if err == nil {
			err = do(root)
		}
		if errors.Is(err, syscall.EDQUOT) {
			err = fileError{err, syscall.ENOSPC}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", d.Path, err)
		}
		return nil
	})
}

// checkSame keeps an operation from continuing below the mount point of a share that has been unmounted.
func (d *directory) checkSame(root *beneath.Root) error {
	info, err := root.Stat(".")
	if err != nil {
		return err
	}
	if d.first.CompareAndSwap(nil, &info); !os.SameFile(*d.first.Load(), info) {
		return errors.New("the directory has been unmounted or replaced")
	}
	return nil
}

func (d *directory) mountPoint(ctx context.Context) (point string, err error) {
	err = d.in(ctx, func(*beneath.Root) error {
		resolved, err := filepath.EvalSymlinks(d.Path)
		if err != nil {
			return err
		}
		mounts, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) {
			return !strings.HasPrefix(resolved+"/", strings.TrimSuffix(m.Mountpoint, "/")+"/"), false
		})
		point = "/"
		for _, m := range mounts {
			point = max(point, m.Mountpoint) // each is a prefix of the longer ones
		}
		return err
	})
	return point, err
}

// guardedFile leaves the margin of the store's first write free. That of each file would shrink with the free space.
type guardedFile struct {
	directory *directory
	file      *os.File
	limit     diskspace.Limit
	stall     *time.Timer // it does not run while the content is awaited
}

func (g *guardedFile) Write(p []byte) (int, error) {
	g.stall.Reset(patience)
	defer g.stall.Stop()
	d := g.directory
	d.writing.Lock()
	defer d.writing.Unlock()

	d.margin = max(d.margin, g.limit.Margin)
	g.limit.Margin = d.margin
	if err := g.limit.Check(int64(len(p))); err != nil {
		return 0, err
	}
	return g.file.Write(p)
}

func (d *directory) write(ctx context.Context, name, temporary string, content io.Reader) (size int64, err error) {
	stall := time.AfterFunc(patience, d.stalled)
	defer stall.Stop()
	err = d.inPatiently(ctx, func(root *beneath.Root) error {
		if err := d.makeDir(root, path.Dir(name)); err != nil {
			return err
		}
		if err := d.makeDir(root, path.Dir(temporary)); err != nil {
			return err
		}
		f, err := root.Create(temporary, 0o600)
		if err != nil {
			return err
		}

		guarded := &guardedFile{directory: d, file: f, limit: d.Reserve.On(f), stall: stall}
		stall.Stop()
		size, err = io.Copy(guarded, content)
		stall.Reset(patience)
		if err == nil {
			err = d.FS.Do("sync", temporary, f.Sync)
		}
		closeErr := f.Close()
		if err = cmp.Or(err, closeErr, ctx.Err()); err == nil {
			err = root.Rename(temporary, name)
		}
		if err != nil {
			_ = root.Remove(temporary) // the next backup tries again
			return err
		}
		return d.FS.SyncDir(filepath.Join(d.Path, path.Dir(name)))
	})
	return size, err
}

// makeDir creates a directory and its parents durably.
func (d *directory) makeDir(root *beneath.Root, dir string) error {
	if _, err := root.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == "." {
		return err
	}
	if err := d.makeDir(root, path.Dir(dir)); err != nil {
		return err
	}
	if err := root.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return d.FS.SyncDir(filepath.Join(d.Path, path.Dir(dir)))
}
