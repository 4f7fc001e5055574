package images_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/runtime/images/imagetest"
)

// TestCorruptStoreIsEmptied checks that a corrupt store is reset, and that running containers keep their layers.
func TestCorruptStoreIsEmptied(t *testing.T) {
	b := build(t, imagetest.Image{Layers: []imagetest.Layer{{{Path: "a", Body: []byte("lower")}}, {{Path: "b", Body: []byte("upper")}}}})
	archive := ociArchive(t, b, "app:1")
	emptied := func(path string) error { return os.Truncate(path, 0) }
	for name, corruption := range map[string]struct {
		file string
		do   func(path string) error
	}{
		"missing":          {"meta.db", os.Remove},
		"emptied":          {"meta.db", emptied},
		"truncated":        {"meta.db", func(path string) error { return os.Truncate(path, 10_000) }},
		"overwritten":      {"meta.db", overwrite},
		"layers missing":   {"snapshots/metadata.db", os.Remove},
		"layers emptied":   {"snapshots/metadata.db", emptied},
		"layers truncated": {"snapshots/metadata.db", func(path string) error { return os.Truncate(path, 10_000) }},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			s := openAt(t, images.Config{Root: root})
			if _, err := s.Import(t.Context(), bytes.NewReader(archive), images.ImportOptions{}); err != nil {
				t.Fatal(err)
			}
			container := mounted(t, s, "c", b.ID())
			s.Close()
			if err := corruption.do(filepath.Join(root, corruption.file)); err != nil {
				t.Fatal(err)
			}
			for range 2 { // the second start finds nothing wrong, and the container still there
				s = openAt(t, images.Config{Root: root})
				if all, err := s.List(t.Context()); err != nil || len(all) != 0 {
					t.Fatalf("images %v, %v; want none", all, err)
				}
				if got := read(t, filepath.Join(container, "a")); got != "lower" {
					t.Errorf("the container reads %q", got)
				}
				s.Close()
			}
			s = openAt(t, images.Config{Root: root})
			if _, err := s.Import(t.Context(), bytes.NewReader(archive), images.ImportOptions{}); err != nil {
				t.Errorf("import again: %v", err)
			}
		})
	}
}

// TestAContainerOfAnUnknownImage checks that a store opens without the file that names a container's image.
func TestAContainerOfAnUnknownImage(t *testing.T) {
	b := build(t, imagetest.Image{Layers: []imagetest.Layer{{{Path: "a", Body: []byte("text")}}}})
	root := t.TempDir()
	s := openAt(t, images.Config{Root: root})
	if _, err := s.Import(t.Context(), bytes.NewReader(ociArchive(t, b, "app:1")), images.ImportOptions{}); err != nil {
		t.Fatal(err)
	}
	container := mounted(t, s, "c", b.ID())
	s.Close()
	if err := os.Remove(filepath.Join(s.ContainersDir(), "c", "image")); err != nil {
		t.Fatal(err)
	}
	s = openAt(t, images.Config{Root: root})
	if got := read(t, filepath.Join(container, "a")); got != "text" {
		t.Errorf("the container reads %q", got)
	}
	if err := s.Release(t.Context(), "c"); err != nil {
		t.Error(err)
	}
}

// overwrite changes all but the first two pages, which have the database's header.
func overwrite(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for i := 2 * os.Getpagesize(); i < len(data); i++ {
		data[i] = 0x5a
	}
	return os.WriteFile(path, data, 0o600)
}

// TestCorruptArchives checks that a corrupt byte anywhere in an archive is reported as an archive error, not a registry error.
func TestCorruptArchives(t *testing.T) {
	b := build(t, tricky(false))
	random := rand.New(rand.NewPCG(1, 2))
	s := open(t)
	for _, archive := range [][]byte{ociArchive(t, b, "app:1"), dockerArchive(t, b, "app:1"), gz(t, dockerArchive(t, b, "app:1"))} {
		for range 40 {
			at, value := random.IntN(len(archive)), byte(random.Uint32())
			corrupted := bytes.Clone(archive)
			corrupted[at] ^= value | 1
			_, err := s.Import(t.Context(), bytes.NewReader(corrupted), images.ImportOptions{})
			if err != nil && !errors.Is(err, images.ErrBadArchive) && !errors.Is(err, images.ErrCorrupt) && !errors.Is(err, images.ErrBadReference) &&
				!errors.Is(err, images.ErrUnsupported) && !errors.Is(err, images.ErrNoPlatform) {
				t.Errorf("byte %d: %v", at, err)
			}
		}
	}
}
