package volume

import (
	"context"

	v1 "k8s.io/api/core/v1"
)

// image is the volume type for an image or OCI artifact. It needs no setup: the agent pulls the image like a container image, and
// the runtime mounts it.
type image struct{ *v1.ImageVolumeSource }

var _ volumeType = image{}

func (image) plugin() string                                             { return "kubernetes.io~image" }
func (image) setUp(context.Context, *Manager, *podVolume, *inputs) error { return nil }
func (image) hostPath(*podVolume) (string, error)                        { return "", nil }
