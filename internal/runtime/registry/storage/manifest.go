package storage

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	cimages "github.com/containerd/containerd/v2/core/images"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Manifest describes a stored manifest or index.
type Manifest struct {
	ocispec.Descriptor                 // the descriptor returned by the referrers API
	Subject            digest.Digest   `json:"subject,omitempty"`
	Children           []digest.Digest `json:"children,omitempty"` // the config and layers, or the manifests of an index
	Image              bool            `json:"image,omitempty"`    // a container image or an index, as opposed to an artifact
	Pushed             time.Time       `json:"pushed"`
}

// parseManifest parses a manifest or index, leaving Digest and Pushed unset. required lists the content that must
// already exist in the registry.
func parseManifest(contentType string, data []byte) (m Manifest, required []ocispec.Descriptor, err error) {
	var doc struct {
		ocispec.Manifest
		Manifests []ocispec.Descriptor `json:"manifests"`
	}
	if err := json.Unmarshal(data, &doc); err != nil {
		return m, nil, fmt.Errorf("%w: %w", ErrManifest, err)
	}
	m.Descriptor = ocispec.Descriptor{
		MediaType: cmp.Or(doc.MediaType, contentType), Size: int64(len(data)), ArtifactType: cmp.Or(doc.ArtifactType, doc.Config.MediaType),
	}
	switch {
	case doc.SchemaVersion != 2:
		return m, nil, fmt.Errorf("%w: schemaVersion is %d, not 2", ErrManifest, doc.SchemaVersion)
	case cimages.IsIndexType(m.MediaType):
		required, m.Image = doc.Manifests, m.ArtifactType == ""
	case cimages.IsManifestType(m.MediaType):
		required = append([]ocispec.Descriptor{doc.Config}, doc.Layers...)
		// Check the layer types too, because signatures and SBOMs often use the image config media type.
		m.Image = cimages.IsConfigType(m.ArtifactType) && slices.ContainsFunc(doc.Layers, func(d ocispec.Descriptor) bool { return cimages.IsLayerType(d.MediaType) })
	default:
		return m, nil, fmt.Errorf("%w: unsupported media type %.200q", ErrManifest, m.MediaType)
	}
	if doc.Subject != nil {
		m.Subject, m.Annotations = doc.Subject.Digest, doc.Annotations
		err = checkDigest(m.Subject)
	}
	for _, child := range required {
		err = cmp.Or(err, checkDigest(child.Digest))
		m.Children = append(m.Children, child.Digest)
	}
	external := func(d ocispec.Descriptor) bool { return len(d.URLs) > 0 || cimages.IsNonDistributable(d.MediaType) }
	return m, slices.DeleteFunc(required, external), err
}
