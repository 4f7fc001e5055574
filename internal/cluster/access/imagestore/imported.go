package imagestore

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/runtime/images"
)

// Imported returns the tags of the images that were imported into the nodes' stores, and that no archive file of the server
// with the data directory l provides. It skips a store that does not respond.
func Imported(ctx context.Context, l layout.Layout, transports []http.RoundTripper) []string {
	stores := make([][]images.Image, len(transports))
	var listing sync.WaitGroup
	for i, transport := range transports {
		listing.Go(func() { stores[i], _ = images.Through(transport).List(ctx) })
	}
	listing.Wait()
	return importedTags(slices.Concat(stores...), images.InArchiveFiles(l.Images()))
}

// SettingsFiles returns the paths that the settings of the registries refer to.
func SettingsFiles(l layout.Layout) []string { return images.RegistriesFiles(l.Registries()) }

// importedTags returns the sorted tags of the imported images, apart from proa's own and those with a saved ID.
func importedTags(all []images.Image, saved []string) (tags []string) {
	for _, image := range all {
		if image.Pinned && !slices.Contains(saved, image.ID) {
			tags = append(tags, image.Tags...)
		}
	}
	tags = slices.DeleteFunc(tags, func(tag string) bool { return strings.HasPrefix(tag, "proa.dev/") })
	slices.Sort(tags)
	return slices.Compact(tags)
}
