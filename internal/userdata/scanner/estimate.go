package scanner

import (
	"context"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/userdata/entry"
)

// Estimate calls visit for the files that a pass would find now, apart from directories. It takes one system call per file,
// and skips what it cannot read, which a pass reports.
func (v *Volume) Estimate(ctx context.Context, visit func(entry.Metadata)) {
	top, err := beneath.Pin(v.Dir)
	if err != nil {
		return
	}
	defer top.Close()

	if m := entry.MetadataOf(top); m.IsDir() {
		estimateDir(ctx, top, len(v.Name), visit)
	} else {
		visit(m)
	}
}

// estimateDir takes the length of the directory's path, whose limit bounds the open descriptors.
func estimateDir(ctx context.Context, dir *beneath.Handle, pathLength int, visit func(entry.Metadata)) {
	names, _ := dir.Names()
	for _, name := range names {
		if ctx.Err() != nil {
			return
		}
		childLength := pathLength + len("/") + len(name)
		stat, err := dir.StatChild(name)
		if err != nil || childLength >= unix.PathMax {
			continue
		}

		if m := entry.MetadataIn(&stat); !m.IsDir() {
			visit(m)
		} else if child, err := dir.Child(name); err == nil {
			estimateDir(ctx, child, childLength, visit)
			_ = child.Close() // it was not written
		}
	}
}
