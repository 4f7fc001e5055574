package schedule

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// Local is where a schedule without recipients keeps its backups, because it must not upload them. It keeps only the
// last one of each Contents, and none that a later one with more contents supersedes. Next to each is the last earlier
// one that had a volume which its successor lacked. They fill a server's disk, and no user is there to delete them.
type Local struct {
	Dir     string
	Index   archive.Index
	Reserve func() diskspace.Reserve
}

func (l Local) path(contents Contents) string {
	return filepath.Join(l.Dir, scheduledName+"-"+string(contents)+extension)
}

// kept returns the paths of the earlier backups that are kept next to one.
func (l Local) kept(path string) (paths []string) {
	entries, _ := os.ReadDir(l.Dir) // it may not exist
	for _, e := range entries {
		if other := filepath.Join(l.Dir, e.Name()); strings.HasPrefix(other, path+".kept-") {
			paths = append(paths, other)
		}
	}
	return paths
}

// removeKept removes those, with one exception.
func (l Local) removeKept(path, except string) (err error) {
	for _, other := range l.kept(path) {
		if other != except {
			err = errors.Join(err, fspath.RemoveIfExists(other))
		}
	}
	return err
}

// removeUpTo removes the backups that have at most the given contents.
func (l Local) removeUpTo(contents Contents, except string) (err error) {
	for _, c := range allContents {
		if path := l.path(c); path != except {
			err = errors.Join(err, l.removeKept(path, ""), fspath.RemoveIfExists(path))
		}
		if c == contents {
			break
		}
	}
	return err
}

// attemptLocally is attempt for a schedule without recipients.
func (s Schedule) attemptLocally(ctx context.Context, r *record) error {
	r.Storage.Unknown = "" // it is no longer checked
	if err := os.MkdirAll(s.Local.Dir, 0o700); err != nil {
		return err
	}

	o := s.object(r.Running, r.contents(s.Settings))
	var records []archive.Record
	var keptErr error
	write := func() (err error) {
		file := archive.File{Path: s.Local.path(o.Contents), Reserve: s.Local.Reserve(), Index: s.Local.Index}
		file.Kept = func(kept, _ string) { keptErr = s.Local.removeKept(file.Path, kept) }
		o.Size, err = file.Write(func(w io.Writer) (err error) {
			records, err = s.Write(ctx, w, o.Contents, nil)
			return err
		})
		return err
	}
	err := write()
	if errors.Is(err, ErrIncomplete) {
		o.Contents = SomeVolumes
		err = write()
	}
	if err != nil {
		return err
	}

	s.stored(ctx, &r.Running, records)

	// The inventory describes the bucket, which has not changed.
	copies := r.Copies
	*r = r.succeed(s.Settings, o, records)
	r.Copies = copies
	r.Good.Duration = s.Now().Sub(r.Good.Time)
	r.Lacking = copies.describe(records)
	r.Good.File = s.Local.path(o.Contents)
	r.Good.Error = oneLine(errors.Join(keptErr, s.Local.removeUpTo(o.Contents, r.Good.File)))
	r.Good.Kept = strings.Join(s.Local.kept(r.Good.File), ", ")
	return nil
}
