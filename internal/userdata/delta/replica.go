package delta

import (
	"archive/tar"
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/klauspost/compress/s2"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/userdata/disk"
	"github.com/proa-project/proa/internal/userdata/entry"
	"github.com/proa-project/proa/internal/userdata/extractor"
	"github.com/proa-project/proa/internal/userdata/scanner"
)

// Replica applies deltas to a directory that no container sees. It does not trust them, and changes nothing outside it.
// After an error, the directory is of no use.
type Replica struct {
	Dir     string
	Reserve diskspace.Reserve
	// Progress receives the size of each piece that is copied, before compression.
	Progress func(bytes int64)
	FS       disk.FS
	// Uncached is that of extractor.Extractor.
	Uncached bool
	// Applied, if set, is called after each successful delta. last means that the replica is now complete.
	Applied func(last bool)
}

// Apply applies one delta, and syncs what that has written. A last pass has all directories, and so syncs all names.
func (r Replica) Apply(delta io.Reader) (scanner.Stats, error) {
	a, err := r.open()
	if err != nil {
		return scanner.Stats{}, err
	}
	defer a.close()

	plain := s2.NewReader(bufio.NewReader(delta), s2.ReaderMaxBlockSize(frameSize))
	entries := entry.NewReader(a.limit.Reader(progressReader{plain, r.Progress}))
	for {
		header, err := entries.Next()
		if err != nil {
			return scanner.Stats{}, fmt.Errorf("the copy is incomplete: %w", entry.NoEOF(err))
		}
		if header.PAXRecords[opRecord] == opEnd {
			return a.end(entries)
		}
		if err := a.apply(header, entries); err != nil {
			return scanner.Stats{}, fmt.Errorf("%q: %w", header.Name, err)
		}
	}
}

type progressReader struct {
	io.Reader
	progress func(int64)
}

func (r progressReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.progress(int64(n))
	return n, err
}

// applier applies the entries of one delta.
type applier struct {
	Replica
	files *extractor.Extractor
	top   *os.File
	limit diskspace.Limit
	// written has for each name that needs a sync whether that is a directory, until there are more than maxSyncs.
	written map[string]bool
}

func (r Replica) open() (_ *applier, err error) {
	a := &applier{Replica: r, written: map[string]bool{}}
	if a.top, err = os.Open(r.Dir); err != nil {
		return nil, err
	}
	a.limit = r.Reserve.On(a.top)

	// The directory may have inherited an ACL, which its files would too.
	_ = unix.Fremovexattr(int(a.top.Fd()), extractor.DefaultACL) // most have none
	if a.files, err = extractor.Open(r.Dir); err != nil {
		return nil, errors.Join(err, a.top.Close())
	}
	a.files.Uncached = r.Uncached
	return a, nil
}

func (a *applier) close() {
	a.files.Close()
	_ = a.top.Close() // it was not written
}

func (a *applier) end(content io.Reader) (scanner.Stats, error) {
	var last ending
	if err := json.NewDecoder(io.LimitReader(content, maxEnding)).Decode(&last); err != nil {
		return last.Stats, fmt.Errorf("the copy is incomplete: %w", err)
	}
	if last.Failure != "" {
		return last.Stats, fmt.Errorf("the sender has failed: %s", last.Failure)
	}
	return last.Stats, a.conclude(last.Last)
}

func (a *applier) conclude(last bool) error {
	err := a.finish()
	if err == nil && a.Applied != nil {
		a.Applied(last)
	}
	return err
}

var errInvalidEntry = errors.New("invalid entry")

func (a *applier) apply(header *tar.Header, content io.Reader) error {
	op, name := header.PAXRecords[opRecord], path.Clean(header.Name)
	isDir := header.Typeflag == tar.TypeDir
	if (isDir || header.Typeflag == tar.TypeReg && op != opRemove) && len(a.written) <= maxSyncs {
		a.written[name] = isDir
	}
	if op == "" {
		return a.files.Extract(header, content)
	}

	// An operation may concern a file that is still being written, or a directory that is entered.
	if err := a.files.Stop(); err != nil {
		return err
	}
	if op == opRemove {
		return a.files.Root.RemoveAll(name)
	}

	file, err := a.files.Root.Update(name)
	if err != nil {
		return err
	}
	switch op {
	case opPatch:
		err = patch(file, header, content)
	case opUpdate:
		return a.update(file, header)
	default:
		err = errInvalidEntry
	}
	return errors.Join(err, file.Close())
}

// patch skips the zeros of an entry that is marked as sparse. Its parts are holes until then.
func patch(file *os.File, header *tar.Header, content io.Reader) error {
	var parts entry.Extents
	for text := range strings.FieldsSeq(header.PAXRecords[partsRecord]) {
		var part entry.Extent
		_, err := fmt.Sscanf(text, "%d+%d", &part.Offset, &part.Size)
		if err != nil || part.Offset < 0 || part.Offset > entry.MaxFileSize || part.Size > header.Size {
			return errInvalidEntry
		}
		parts = append(parts, part)
	}

	if err := extractor.WriteParts(file, parts, content, entry.IsSparse(header)); err != nil || len(parts) == 0 {
		return err
	}
	disk.StartWriteback(file, parts[0].Offset, parts[len(parts)-1].End()-parts[0].Offset)
	return nil
}

// update closes the file.
func (a *applier) update(file *os.File, header *tar.Header) error {
	size, err := strconv.ParseInt(header.PAXRecords[sizeRecord], 10, 64)
	if err == nil {
		err = file.Truncate(size)
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}

	handle, err := beneath.Adopt(file)
	if err != nil {
		return err
	}
	return errors.Join(a.files.SetAttributes(handle, header), handle.Close())
}

// maxSyncs is the number of files above which syncing their whole disk is faster, although that waits for other writers.
// Concurrent calls share the commits of a journal, so there are concurrentSyncs at a time.
const maxSyncs, concurrentSyncs = 500, 32

// finish completes the files, and makes them durable.
func (a *applier) finish() error {
	if err := a.files.Finish(); err != nil {
		return err
	}
	if len(a.written) <= maxSyncs {
		// A name that was removed again may have been that of a file with further links.
		if err := a.FS.Do("sync", a.Dir, a.syncWritten); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return a.FS.SyncAll(a.Dir)
}

func (a *applier) syncWritten() error {
	var syncs errgroup.Group
	syncs.SetLimit(concurrentSyncs)
	for name, isDir := range a.written {
		syncs.Go(func() error {
			open := beneath.Regular
			if isDir {
				open = beneath.Dir
			}
			file, err := open(a.Dir, name)
			if err != nil {
				return err
			}
			return errors.Join(file.Sync(), file.Close())
		})
	}
	return syncs.Wait()
}
