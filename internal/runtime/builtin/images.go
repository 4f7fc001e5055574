package builtin

import (
	"context"

	"github.com/containerd/containerd/v2/core/mount"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/runtime/cri"
	"github.com/proa-project/proa/internal/runtime/images"
)

// imageAdapter adapts the image store to the interface of the container runtime.
type imageAdapter struct{ Store *images.Store }

var _ cri.Images = imageAdapter{}

func (c imageAdapter) Resolve(ctx context.Context, ref string) (cri.Image, error) {
	img, err := c.Store.Get(ctx, ref)
	if err != nil {
		return cri.Image{}, err
	}
	config, err := c.Store.Config(ctx, img.ID)
	if err != nil {
		return cri.Image{}, err
	}
	return cri.Image{ID: img.ID, Ref: img.Ref(), Tags: img.Tags, Size: img.Size, Config: config}, nil
}

func (c imageAdapter) Prepare(ctx context.Context, key, imageID string, opts cri.SnapshotOptions) ([]mount.Mount, error) {
	return c.Store.Prepare(ctx, key, imageID, rootFSOptions(opts))
}

func rootFSOptions(opts cri.SnapshotOptions) images.RootFSOptions {
	return images.RootFSOptions{UIDMappings: imageMappings(opts.UIDMappings), GIDMappings: imageMappings(opts.GIDMappings)}
}

func imageMappings(in []*runtimeapi.IDMapping) []images.IDMapping {
	var out []images.IDMapping
	for _, m := range in {
		out = append(out, images.IDMapping{ContainerID: m.ContainerId, HostID: m.HostId, Length: m.Length})
	}
	return out
}

func (c imageAdapter) View(ctx context.Context, key, imageID string, opts cri.SnapshotOptions) ([]mount.Mount, error) {
	return c.Store.View(ctx, key, imageID, rootFSOptions(opts))
}

func (c imageAdapter) MakeVolume(key, name string) (string, error) {
	return c.Store.MakeVolume(key, name)
}

func (c imageAdapter) Remove(ctx context.Context, key string) error {
	return c.Store.Release(ctx, key)
}

func (c imageAdapter) Usage(ctx context.Context, key string) (cri.Usage, error) {
	u, err := c.Store.RootFSUsage(ctx, key)
	return cri.Usage{Bytes: u.Bytes, Inodes: u.Inodes}, err
}

func (c imageAdapter) Keys(ctx context.Context) ([]string, error) { return c.Store.RootFSKeys(ctx) }
