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

// Inherit lets a cloned store serve the images of the source cluster's built-in registry. It records that registry's
// address and blob digests in the clone. Pods then get those images from the store regardless of pull policy, without
// contacting the registry. Registries that the source itself inherited are recorded too.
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

// pullForPod is like Pull but does not contact the registry for images that came with a cloned cluster (see Inherit).
// Skipping authentication is safe, because pods need no credentials for a cluster's registry.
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
