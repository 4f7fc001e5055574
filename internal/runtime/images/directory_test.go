package images_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/runtime/images/imagetest"
)

func TestImportDir(t *testing.T) {
	s, dir := open(t), filepath.Join(t.TempDir(), "archives")
	imported := func() (names []string, err error) {
		err = s.ImportDir(t.Context(), dir, func(name string) { names = append(names, name) })
		return names, err
	}
	if names, err := imported(); err != nil || names != nil {
		t.Fatalf("without a directory: %v, %v", names, err)
	}
	one, two := build(t, imagetest.Image{Layers: []imagetest.Layer{{{Path: "1"}}}}), build(t, imagetest.Image{Layers: []imagetest.Layer{{{Path: "2"}}}})
	if err := two.WriteOCILayout(filepath.Join(dir, "layout"), "two:1"); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{"one.tar.gz": gz(t, dockerArchive(t, one, "one:1")), "a-bad.tar": []byte("junk")} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	names, err := imported()
	if !errors.Is(err, images.ErrBadArchive) || !strings.Contains(err.Error(), "a-bad.tar") || !slices.Equal(names, []string{"a-bad.tar", "layout", "one.tar.gz"}) {
		t.Fatalf("imported %v, %v", names, err)
	}
	for _, ref := range []string{"one:1", "two:1"} {
		if img, err := s.Get(t.Context(), ref); err != nil || !img.Pinned {
			t.Errorf("%s: %+v, %v", ref, img, err)
		}
	}
	if err := os.Remove(filepath.Join(dir, "a-bad.tar")); err != nil {
		t.Fatal(err)
	}
	if names, err := imported(); err != nil || names != nil {
		t.Errorf("unchanged archives: imported %v, %v", names, err)
	}
	if err := s.Remove(t.Context(), "one:1"); err != nil {
		t.Fatal(err)
	}
	if names, err := imported(); err != nil || !slices.Equal(names, []string{"one.tar.gz"}) {
		t.Errorf("after an image was removed: imported %v, %v", names, err)
	}
}
