package volumes

import (
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/relocation"
)

// observedFences has each volume's fence, and when this process first saw that renewal. No other host's clock matters.
type observedFences map[string]observedFence

type observedFence struct {
	value string
	since time.Time
}

// expire returns a copy of the volume without its fence if that has expired, or else how long it still lasts.
func (o observedFences) expire(volume *v1.PersistentVolume, now time.Time) (*v1.PersistentVolume, time.Duration) {
	if relocation.Holder(volume) == "" {
		delete(o, volume.Name)
		return nil, 0
	}
	if value := volume.Annotations[relocation.Fence]; o[volume.Name].value != value {
		o[volume.Name] = observedFence{value, now}
	}
	if left := relocation.FenceTimeout - now.Sub(o[volume.Name].since); left > 0 {
		return nil, left
	}

	unfenced := volume.DeepCopy()
	delete(unfenced.Annotations, relocation.Fence)
	return unfenced, 0
}
