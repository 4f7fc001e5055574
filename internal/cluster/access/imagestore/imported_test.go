package imagestore

import (
	"slices"
	"testing"

	"github.com/proa-project/proa/internal/runtime/images"
)

func TestOnlyImagesThatARestoreCannotGetAreNamed(t *testing.T) {
	imported := images.Image{ID: "1", Pinned: true, Tags: []string{"shop.example/app:1"}}
	got := importedTags([]images.Image{
		imported, imported,
		{ID: "2", Tags: []string{"docker.io/library/pulled:1"}},
		{ID: "3", Pinned: true, Tags: []string{"shop.example/archived:1"}},
		{ID: "4", Pinned: true, Tags: []string{"proa.dev/quickstart:latest"}},
	}, []string{"3"})
	if !slices.Equal(got, imported.Tags) {
		t.Errorf("got %q, want %q", got, imported.Tags)
	}
}
