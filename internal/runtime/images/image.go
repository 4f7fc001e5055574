package images

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	cimages "github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/platforms"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/identity"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Image is one image with all its names. Its ID is the digest of its config.
type Image struct {
	ID       string        `json:"id"`          // digest of the config
	Tags     []string      `json:"repoTags"`    // like docker.io/library/busybox:1.37
	Digests  []string      `json:"repoDigests"` // like docker.io/library/busybox@sha256:…
	Size     int64         `json:"size"`        // bytes on disk, unpacked
	User     string        `json:"user,omitempty"`
	Platform string        `json:"platform"`
	Pinned   bool          `json:"pinned,omitempty"`
	Created  time.Time     `json:"importedAt"` // when it was pulled or imported
	Manifest digest.Digest `json:"manifest"`   // digest of the platform-specific manifest

	target ocispec.Descriptor // descriptor of Manifest; set only while the image is being recorded
}

// Ref returns the value for imageID in container statuses: the first digest reference, or the ID if there is none.
func (i Image) Ref() string {
	if len(i.Digests) > 0 {
		return i.Digests[0]
	}
	return i.ID
}

// The metadata has one record per image name. An extra record, named after the image ID, keeps the image alive when its
// tag is reassigned. All records of an image carry these labels, so listing images needs no other data.
const (
	labelID       = "proa.dev/id"
	labelManifest = "proa.dev/manifest"
	labelSize     = "proa.dev/size"
	labelUser     = "proa.dev/user"
	labelPlatform = "proa.dev/platform"
	labelPinned   = "proa.dev/pinned"

	retainedPrefix = "held@" // name prefix for a removed image that containers still use
)

func (i Image) labels() map[string]string {
	l := map[string]string{
		labelID: i.ID, labelManifest: i.Manifest.String(), labelSize: strconv.FormatInt(i.Size, 10),
		labelPlatform: i.Platform,
	}
	if i.User != "" {
		l[labelUser] = i.User
	}
	if i.Pinned {
		l[labelPinned] = "true"
	}
	return l
}

// fromRecord returns the image that the labels of a record describe.
func fromRecord(r cimages.Image) Image {
	size, _ := strconv.ParseInt(r.Labels[labelSize], 10, 64)
	return Image{
		ID: r.Labels[labelID], Size: size, User: r.Labels[labelUser], Platform: r.Labels[labelPlatform],
		Pinned: r.Labels[labelPinned] == "true", Created: r.CreatedAt, Manifest: digest.Digest(r.Labels[labelManifest]),
	}
}

// describe builds the Image for an unpacked image, given its manifest descriptor and its parsed manifest and config.
func (s *Store) describe(ctx context.Context, desc ocispec.Descriptor, parts parts) (Image, error) {
	img := Image{
		ID: parts.manifest.Config.Digest.String(), Manifest: desc.Digest, target: desc, User: parts.config.Config.User,
		Platform: platforms.Format(platforms.Normalize(parts.config.Platform)),
		Size:     desc.Size + parts.manifest.Config.Size,
	}
	for _, chain := range identity.ChainIDs(slices.Clone(parts.config.RootFS.DiffIDs)) {
		usage, err := s.layers.Usage(ctx, chain.String())
		if err != nil {
			return Image{}, fmt.Errorf("size of layer %s: %w", chain, err)
		}
		img.Size += usage.Size
	}
	return img, nil
}

type parts struct {
	manifest ocispec.Manifest
	config   ocispec.Image
}

func (s *Store) read(ctx context.Context, manifest ocispec.Descriptor) (parts, error) {
	var p parts
	if !cimages.IsManifestType(manifest.MediaType) {
		return p, fmt.Errorf("%w: its type is %q", ErrUnsupported, manifest.MediaType)
	}
	if err := s.readJSON(ctx, manifest, &p.manifest); err != nil {
		return p, fmt.Errorf("manifest: %w", err)
	}
	if !cimages.IsConfigType(p.manifest.Config.MediaType) {
		return p, fmt.Errorf("%w: it is an artifact of type %q, not a container image", ErrUnsupported, p.manifest.Config.MediaType)
	}
	if err := s.readJSON(ctx, p.manifest.Config, &p.config); err != nil {
		return p, fmt.Errorf("config: %w", err)
	}
	return p, nil
}

func (s *Store) readJSON(ctx context.Context, desc ocispec.Descriptor, into any) error {
	data, err := content.ReadBlob(ctx, s.content, desc)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}
