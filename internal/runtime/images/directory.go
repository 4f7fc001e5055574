package images

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/trust"
)

// importedArchive is the record of an archive that ImportDir has imported.
type importedArchive struct {
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
	Images   []string  `json:"images"` // IDs
}

// ImportDir imports all archives in dir, calling report before each, and pins their images against garbage collection.
// It skips unchanged archives whose images are still stored. It continues after a failure and returns all errors, each
// with its file name. A missing dir is not an error.
func (s *Store) ImportDir(ctx context.Context, dir string, report func(name string)) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("image archives: %w", err)
	}
	before := s.readImported()
	now := map[string]importedArchive{}
	var failed []error
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		archive, err := describeArchive(path)
		if err == nil && s.hasAll(ctx, archive, before[path]) {
			now[path] = before[path]
			continue
		}
		if err == nil {
			report(e.Name())
			archive.Images, err = s.importFile(ctx, path)
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", path, err))
			continue
		}
		now[path] = archive
	}
	if !maps.EqualFunc(before, now, func(a, b importedArchive) bool { return a.unchanged(b) }) {
		failed = append(failed, s.writeImported(now))
	}
	return errors.Join(failed...)
}

// describeArchive returns the size and modification time of an archive, or of the index of an OCI layout.
func describeArchive(path string) (importedArchive, error) {
	if err := trust.CheckTree(path); err != nil {
		return importedArchive{}, err
	}
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		info, err = os.Stat(filepath.Join(path, ocispec.ImageIndexFile))
	}
	if err != nil {
		return importedArchive{}, err
	}
	return importedArchive{Size: info.Size(), Modified: info.ModTime().UTC()}, nil
}

func (a importedArchive) unchanged(other importedArchive) bool {
	return a.Size == other.Size && a.Modified.Equal(other.Modified)
}

// hasAll reports whether the archive is unchanged and all its images are still stored.
func (s *Store) hasAll(ctx context.Context, archive, before importedArchive) bool {
	if !archive.unchanged(before) || len(before.Images) == 0 {
		return false
	}
	for _, id := range before.Images {
		if _, err := s.Get(ctx, id); err != nil {
			return false
		}
	}
	return true
}

func (s *Store) importFile(ctx context.Context, path string) (ids []string, err error) {
	archive, err := OpenArchive(path)
	if err != nil {
		return nil, err
	}
	defer archive.Close()
	imported, err := s.Import(ctx, archive, ImportOptions{Pinned: true})
	for _, img := range imported {
		ids = append(ids, img.ID)
	}
	return ids, err
}

func (s *Store) importedPath() string { return filepath.Join(s.config.Root, "archives.json") }

// readImported returns the records of imported archives. A missing or corrupt file yields none, which forces a
// reimport.
func (s *Store) readImported() map[string]importedArchive {
	all := map[string]importedArchive{}
	_ = atomicfile.ReadJSON(s.importedPath(), &all)
	return all
}

// InArchiveFiles returns the IDs of the images that the store in root has imported from archives that are still files.
func InArchiveFiles(root string) (ids []string) {
	for path, archive := range (&Store{config: Config{Root: root}}).readImported() {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			ids = append(ids, archive.Images...)
		}
	}
	return ids
}

func (s *Store) writeImported(all map[string]importedArchive) error {
	return atomicfile.WriteJSON(s.importedPath(), all)
}
