package images

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"

	"github.com/distribution/reference"

	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// inheritedFile exists in stores cloned from a cluster template. It maps the address of each template's registry to the
// digests that the registry held at clone time.
const inheritedFile = "inherited.json"

func readInherited(root string) (map[string][]string, error) {
	digests := map[string][]string{}
	err := atomicfile.ReadJSON(filepath.Join(root, inheritedFile), &digests)
	return digests, err
}

// Inherit records the address and blobs of the source cluster's registry in a store created by Clone. Pods then get
// those images from the store regardless of pull policy, so the clone does not need that registry. The source's own
// inherited records carry over.
func Inherit(from, to, address string, blobs []string) error {
	digests, err := readInherited(from)
	if err != nil || len(digests)+len(blobs) == 0 {
		return err
	}
	if len(blobs) > 0 {
		digests[address] = append(digests[address], blobs...)
	}
	data, err := json.Marshal(digests)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(to, inheritedFile), data, 0o600)
}

// pullForPod is like Pull but returns inherited images (see Inherit) from the store. Skipping authentication is safe,
// because pods need no credentials for a cluster's registry.
func (s *Store) pullForPod(ctx context.Context, ref string, opts PullOptions) (Image, error) {
	inherited, err := readInherited(s.Root())
	if err != nil {
		return Image{}, err
	}
	if named, err := parse(ref); err == nil && len(inherited) > 0 {
		img, err := s.Get(ctx, ref)
		if err == nil && slices.Contains(inherited[reference.Domain(named)], img.ID) && !s.lacksLayers(ctx, img.ID) {
			return img, nil
		}
	}
	return s.Pull(ctx, ref, opts)
}
