package beneath

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// Remove removes dir and everything in it, without crossing mount points. A mount at or below dir is left untouched and
// causes EXDEV or EBUSY. A missing dir is not an error.
func Remove(dir string) error {
	return removeWith(walker{visit: unlink, removes: true}, dir)
}

// Purge is like Remove, but dir itself may be a mount point. It is then emptied, and left in place without an error.
func Purge(dir string) error {
	return removeWith(walker{removes: true, enterRootMount: true, visit: func(e entry) error {
		// If an entry below dir is busy, removing its parent fails.
		if err := unlink(e); !errors.Is(err, unix.EBUSY) {
			return err
		}
		return nil
	}}, dir)
}

func removeWith(w walker, dir string) error {
	if dir == "" { // an empty path would resolve to the working directory
		return nil
	}
	if err := w.run(context.Background(), dir); err != nil {
		return fmt.Errorf("remove %s: %w", dir, err)
	}
	return nil
}

// A goroutine of unlinkFiles takes at least minUnlinks names, and there are at most maxUnlinkers.
const minUnlinks, maxUnlinkers = 8, 8

// unlinkFiles removes the files among many names concurrently, because each removal can wait for the disk. It returns the
// names that remain, for whatever reason.
func unlinkFiles(dir int, names []string) []string {
	if len(names) < 2*minUnlinks {
		return names
	}
	var unlinkers sync.WaitGroup
	for part := range slices.Chunk(names, max(minUnlinks, len(names)/maxUnlinkers+1)) {
		unlinkers.Go(func() {
			for i, name := range part {
				if unix.Unlinkat(dir, name, 0) == nil {
					part[i] = ""
				}
			}
		})
	}
	unlinkers.Wait()
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

func unlink(e entry) error {
	flags := 0
	if e.isDir {
		flags = unix.AT_REMOVEDIR
	}
	if err := unix.Unlinkat(e.parent, e.name, flags); err != nil {
		return &fs.PathError{Op: "unlink", Path: e.name, Err: err}
	}
	return nil
}
