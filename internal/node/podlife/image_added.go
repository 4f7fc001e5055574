package podlife

import "time"

// imageAdded handles an image that has just appeared on the node. It clears the pull backoff of the containers and
// image volumes that need the image. If a pull is in progress and then fails, it is retried without backoff.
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
