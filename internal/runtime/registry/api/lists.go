package api

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

func (h Handler) listRepositories(w http.ResponseWriter, r request) error {
	names, err := h.Storage.Repositories()
	if err != nil {
		return err
	}
	return writePage(w, r, "repositories", names)
}

func (h Handler) listTags(w http.ResponseWriter, r request) error {
	tags, err := h.Storage.Tags(r.name)
	if err != nil {
		return err
	}
	return writePage(w, r, "tags", tags)
}

// writePage writes one page of a sorted list, selected by the "n" and "last" query parameters.
func writePage(w http.ResponseWriter, r request, key string, items []string) error {
	query := r.URL.Query()
	items = slices.DeleteFunc(items, func(item string) bool { return item <= query.Get("last") })
	if query.Has("n") {
		n, err := strconv.Atoi(query.Get("n"))
		if err != nil || n < 0 {
			return errCount
		}
		if 0 < n && n < len(items) {
			query.Set("last", items[n-1])
			w.Header().Set("Link", fmt.Sprintf(`<%s?%s>; rel="next"`, r.URL.Path, query.Encode()))
		}
		items = items[:min(n, len(items))]
	}
	page := map[string]any{key: append([]string{}, items...)}
	if r.name != "" {
		page["name"] = r.name
	}
	writeJSON(w, http.StatusOK, jsonType, page)
	return nil
}

func (h Handler) listReferrers(w http.ResponseWriter, r request) error {
	found, err := h.Storage.Referrers(r.name, digest.Digest(r.reference))
	if err != nil {
		return err
	}
	if want := r.URL.Query().Get("artifactType"); want != "" {
		found = slices.DeleteFunc(found, func(d ocispec.Descriptor) bool { return d.ArtifactType != want })
		w.Header().Set("OCI-Filters-Applied", "artifactType")
	}
	index := ocispec.Index{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageIndex, Manifests: found}
	writeJSON(w, http.StatusOK, index.MediaType, index)
	return nil
}
