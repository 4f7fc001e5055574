package beneath

import (
	"context"
	"io/fs"

	"golang.org/x/sys/unix"
)

// Usage is the disk space and the inodes that a tree occupies.
type Usage struct {
	Bytes, Inodes uint64
}

// Add adds other to u.
func (u *Usage) Add(other Usage) {
	u.Bytes += other.Bytes
	u.Inodes += other.Inodes
}

// Measure returns the disk and inode usage of the tree at root, without crossing mount points. A file with several
// hard links counts once.
//
// On error, Measure still returns the partial usage. A caller that enforces a limit must use that result, or a
// container could evade its limit by provoking an error.
func Measure(ctx context.Context, root string) (Usage, error) {
	var total Usage
	err := walkEntries(ctx, root, total.count(map[fileID]bool{}))
	return total, err
}

// count returns a function that adds entries to u. It notes files with several links in linked.
func (u *Usage) count(linked map[fileID]bool) func(entry) error {
	return func(e entry) error {
		var stat unix.Stat_t
		if err := unix.Fstatat(e.parent, e.name, &stat, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return &fs.PathError{Op: "stat", Path: e.name, Err: err}
		}
		if id := (fileID{stat.Dev, stat.Ino}); stat.Nlink > 1 && !e.isDir {
			if linked[id] {
				return nil
			}
			linked[id] = true
		}
		// st_blocks counts units of 512 bytes, whatever the block size is (stat(2)).
		u.Add(Usage{Bytes: uint64(stat.Blocks) * 512, Inodes: 1})
		return nil
	}
}

// Measure is like the function of that name, for a directory that is already pinned.
func (h *Handle) Measure(ctx context.Context) (Usage, error) {
	var total Usage
	w := walker{visit: total.count(map[fileID]bool{})}
	err := w.runAt(ctx, h.path(), ".")
	return total, err
}

// MeasureEach returns the usage of each entry of dir, which must not be a symlink. Results may be partial; see Measure.
func MeasureEach(ctx context.Context, dir string) map[string]Usage {
	each := map[string]Usage{}
	h, err := Pin(dir)
	if err != nil {
		return each
	}
	defer h.Close()
	names, _ := h.Names()
	for _, name := range names {
		each[name], _ = Measure(ctx, h.path()+"/"+name)
	}
	return each
}
