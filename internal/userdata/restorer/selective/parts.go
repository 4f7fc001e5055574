package selective

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/delta"
	"github.com/proa-project/proa/internal/userdata/entry"
	"github.com/proa-project/proa/internal/userdata/repository"
)

// This file reads the state and single volumes of a backup, for a restore into a running cluster.

// stateFiles is the API objects of a backup. Its files have no names, and are closed when the callback returns.
type stateFiles struct {
	Database   *os.File // etcd's; nil if the backup has only volumes
	Encryption *os.File // the EncryptionConfiguration, or nil
}

// Summary describes the files of a volume.
type Summary struct {
	Size     int64
	Modified time.Time // the latest
}

// partReader reads a backup once, from start to end, so that it may be a stream.
type partReader struct {
	// State is called first.
	State func(archive.Info, stateFiles) error
	// Receiver returns where a volume goes, or nil if it is not wanted.
	Receiver func(archive.VolumeID) *receiver
	// Summarize asks for the summaries of the other volumes too. For those in a repository, it downloads the directories.
	Summarize bool
}

// receiver takes the files of a volume. Those may be complete although the backup then proves corrupt.
type receiver struct {
	// open returns a Filler whose Close reports only the errors that the given failure has not caused.
	open func() (delta.Filler, error)
}

// read checks the backup, and returns its metadata, and summaries of at least the wanted volumes that it has.
func (p partReader) read(ctx context.Context, b repository.Backup) (archive.Info, map[archive.VolumeID]Summary, error) {
	s := &partScan{partReader: p, summaries: map[archive.VolumeID]Summary{}}
	defer s.closeState()
	visitor := repository.Visitor{
		Visitor:      archive.Visitor{Begin: s.begin, Entry: s.add},
		WantsStorage: func(string) bool { return s.passState() == nil },
		WantsVolume:  func(id archive.VolumeID) bool { return p.Receiver(id) != nil },
	}
	if p.Summarize {
		visitor.Skipped = s.count
	}

	info, err := b.Read(ctx, visitor)
	if err == nil {
		err = s.passState()
	}
	receiverErr := s.endVolume(err)
	return info, s.summaries, cmp.Or(s.stateErr, receiverErr, err)
}

// partScan is one call of read.
type partScan struct {
	partReader
	info archive.Info

	state    stateFiles
	passed   bool
	stateErr error

	summaries map[archive.VolumeID]Summary
	current   archive.VolumeID
	files     delta.Filler // of the current volume, if that is wanted
}

func (s *partScan) begin(info archive.Info) error {
	if info.Format > layout.Format {
		return fmt.Errorf("it was written by proa %q, whose format is newer than this release's", info.Version)
	}
	s.info = info
	return nil
}

func (s *partScan) closeState() {
	_ = s.state.Database.Close() // each may be nil
	_ = s.state.Encryption.Close()
	s.state = stateFiles{}
}

// passState calls State once. The volumes follow the state in every backup.
func (s *partScan) passState() error {
	if s.passed {
		return s.stateErr
	}
	s.passed = true
	defer s.closeState()
	if s.state.Database == nil && !s.info.VolumesOnly {
		s.stateErr = fmt.Errorf("%w: it lacks %s", archive.ErrCorrupt, archive.DatabaseName)
	} else {
		s.stateErr = s.State(s.info, s.state)
	}
	return s.stateErr
}

func (s *partScan) add(header *tar.Header, content io.Reader) (err error) {
	name := path.Clean(header.Name)
	id, dir, inVolume := s.info.Locate(name)
	switch {
	case name == archive.DatabaseName && s.state.Database == nil:
		s.state.Database, err = spill(content)
		return err
	case name == filepath.Base(layout.Layout{}.Encryption()) && s.state.Encryption == nil:
		s.state.Encryption, err = spill(content)
		return err
	case !inVolume:
		return nil
	}

	if name == dir {
		if err := s.beginVolume(id, header); err != nil {
			return err
		}
	}
	if _, isVolume := s.summaries[id]; !isVolume {
		return nil
	}
	if id != s.current || !entry.IsFile(header) || !entry.Rebase(header, dir, ".") {
		return fmt.Errorf("%w: it is out of place, or of an unknown type", archive.ErrCorrupt)
	}
	s.count(id, header.Size, header.ModTime)
	if s.files == nil {
		return nil
	}
	return s.files.Add(header, content)
}

func (s *partScan) count(id archive.VolumeID, size int64, modified time.Time) {
	summary := s.summaries[id]
	summary.Size += size
	if modified.After(summary.Modified) {
		summary.Modified = modified
	}
	s.summaries[id] = summary
}

func (s *partScan) beginVolume(id archive.VolumeID, top *tar.Header) (err error) {
	if err := s.passState(); err != nil {
		return err
	}
	if err := s.endVolume(nil); err != nil || top.Typeflag != tar.TypeDir {
		return err
	}
	if _, isRepeated := s.summaries[id]; isRepeated || len(s.summaries) >= 10*archive.MaxVolumes {
		return fmt.Errorf("%w: the volume is repeated, or there are too many", archive.ErrCorrupt)
	}
	to := s.Receiver(id)
	if to == nil && !s.Summarize {
		return nil
	}
	s.summaries[id] = Summary{}
	s.current = id
	if to != nil {
		s.files, err = to.open()
	}
	return err
}

// endVolume closes the current volume, if that is wanted.
func (s *partScan) endVolume(failure error) error {
	files := s.files
	if files == nil {
		return nil
	}
	s.files = nil
	return files.Close(failure)
}

// spill copies an entry to a file without a name, which even a killed command does not leave behind.
func spill(content io.Reader) (*os.File, error) {
	file, err := os.CreateTemp("", "proa-restore-")
	if err != nil {
		return nil, err
	}
	if err = os.Remove(file.Name()); err == nil {
		err = entry.CopyContent(file, content)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
