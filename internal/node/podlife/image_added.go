package podlife

import "time"

// imageAdded ends the backoff of the containers and image volumes that wait for an image. A pull already in progress
// may have missed the new image, so it is retried immediately if it fails.
func (d *decision) imageAdded(image string) {
	for _, v := range d.containers {
		if v.spec.Image == image {
			v.mem.Image.added(d.pulling(v.spec.Name, ""))
		}
	}
	for i := range d.in.Pod.Spec.Volumes {
		vol := &d.in.Pod.Spec.Volumes[i]
		if m, ok := d.mem.Volumes[vol.Name]; ok && vol.Image != nil && vol.Image.Reference == image {
			m.added(d.pulling("", vol.Name))
			d.mem.Volumes[vol.Name] = m
		}
	}
}

func (m *ImageMemory) added(duringPull bool) { m.RetryAt, m.AddedDuringPull = time.Time{}, duringPull }

// pulling reports whether the image of a container or a volume is being pulled.
func (d *decision) pulling(container, volume string) bool {
	for _, a := range d.in.InFlight {
		if a.Kind == PullImage && a.Container == container && a.Volume == volume {
			return true
		}
	}
	return false
}
