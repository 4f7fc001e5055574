package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/sys/keptfile"
	"github.com/proa-project/proa/internal/sys/printable"
)

// This file has the rule for a backup that takes the place of another: the earlier file is deleted only if the new one is
// known to have all of its volumes. If the new one is worse, it is rejected. Otherwise the earlier one gets another name.

// install renames a complete backup to f.Path.
func (f File) install(unfinished string, fresh contents) error {
	old, err := os.Lstat(f.Path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && old.Size() == 0 {
		return f.FS.Rename(unfinished, f.Path)
	} else if err != nil {
		return err
	}

	earlier, err := f.Index.read(f.Path, fresh)
	var reason string
	switch worse := earlier.betterThan(fresh); {
	case errors.Is(err, ErrEncrypted):
		reason = "it is encrypted, and this host does not know its contents"
	case err != nil:
		reason = "it cannot be read: " + err.Error()
	case worse != "":
		return fmt.Errorf("%s has %s, so it was not replaced: specify another file, or remove it first", f.Path, printable.Line(worse))
	default:
		reason = earlier.onlyCopies(fresh)
	}

	// Reading the earlier file takes long enough for a concurrent backup to replace it.
	if now, err := os.Lstat(f.Path); err != nil || !os.SameFile(old, now) {
		return f.install(unfinished, fresh)
	}
	if reason != "" {
		if err := f.keep(old, reason); err != nil {
			return err
		}
	}

	indexed := f.Index.entry(f.Path)
	if err := f.FS.Rename(unfinished, f.Path); err != nil {
		return err
	}
	if reason == "" && indexed != "" {
		_ = os.Remove(indexed) // otherwise it expires
	}
	return nil
}

// keep gives the file at f.Path a second name, which takes no space.
func (f File) keep(old fs.FileInfo, reason string) error {
	name, isKept := keptfile.Find(f.Path, old, func(_ string, found fs.FileInfo) bool { return os.SameFile(old, found) })
	if !isKept {
		err := f.FS.Do("link", f.Path, func() error { return os.Link(f.Path, name) })
		if err != nil && !errors.Is(err, fs.ErrExist) { // FAT and some file servers have no hard links
			err = f.FS.Rename(f.Path, name)
		}
		if err != nil {
			return fmt.Errorf("keep the earlier backup: %w", err)
		}
	}

	if f.Kept != nil {
		f.Kept(name, printable.Line(reason))
	}
	return f.FS.SyncDir(filepath.Dir(f.Path))
}

// betterThan names what makes a backup better than a fresh one, or returns "". Volumes that were deleted or excluded
// since do not count.
func (c contents) betterThan(fresh contents) string {
	switch {
	case c.Cluster != fresh.Cluster && c.Cluster != "" && fresh.Cluster != "": // an agent's has no ID
		return "a backup of another cluster"
	case fresh.VolumesOnly && !c.VolumesOnly:
		return "the state of a cluster"
	case c.VolumesOnly && c.Node != fresh.Node && !slices.Contains(fresh.Nodes, c.Node):
		return "the volumes of node " + c.Node
	}

	for _, name := range slices.Sorted(maps.Keys(c.Volumes)) {
		was, now := c.Volumes[name], fresh.Volumes[name]
		isWorse := fresh.StateOnly || now.State == Missing || now.State == Changed && was.State == Consistent
		if was.Saved() && isWorse {
			return "a better copy of the volume " + name
		}
	}
	return ""
}

// onlyCopies names the volumes that a backup has and a fresh one lacks, or returns "".
func (c contents) onlyCopies(fresh contents) string {
	const maxNamed = 3

	var names []string
	for _, name := range slices.Sorted(maps.Keys(c.Volumes)) {
		was := c.Volumes[name]
		if was.Saved() && !fresh.Volumes[name].Saved() && !was.Ephemeral {
			names = append(names, was.String())
		}
	}

	switch {
	case len(names) == 0:
		return ""
	case len(names) > maxNamed:
		names = append(names[:maxNamed], fmt.Sprint("and ", len(names)-maxNamed, " more"))
	}
	return "the new one lacks " + strings.Join(names, ", ")
}
