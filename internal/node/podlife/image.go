package podlife

import (
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/podwait"
)

// ensureImage makes sure that the image of the container's next instance is present, according to the pull policy. It
// reports whether the image can be used.
func (d *decision) ensureImage(v *containerState, attempt int) bool {
	m := &v.mem.Image
	if m.Image != v.spec.Image {
		*m, v.mem.StartRetry = ImageMemory{Image: v.spec.Image}, Retry{} // failures with another image do not count
	}
	if m.Ref != "" && m.Attempt == attempt {
		return true
	}
	d.requestPull(m, Action{
		ID: fmt.Sprintf("pull:%s:%d:%s", v.spec.Name, attempt, v.spec.Image), Kind: PullImage,
		Container: v.spec.Name, Image: v.spec.Image, Attempt: uint32(attempt),
		Why: fmt.Sprintf("imagePullPolicy %s", v.spec.ImagePullPolicy),
	})
	return false
}

// requestPull requests a pull unless the image is in backoff after a failure.
func (d *decision) requestPull(m *ImageMemory, a Action) {
	if m.Error == nil || !d.in.Now.Before(m.RetryAt) {
		if m.Error != nil {
			a.Reason = podwait.PullFailed
			a.Why += fmt.Sprintf("; try %d, after: %s", m.Failures+1, m.Error.Message)
		}
		d.request(a)
		return
	}
	d.waitFor(subject(a), fmt.Sprintf("another attempt to pull %s, which failed: %s", a.Image, m.Error.Message), m.RetryAt)
	d.cause(podwait.Cause{Reason: podwait.PullFailed, Message: m.Error.Message, Target: a.Image})
	d.hint(m.Error.Hint)
	if m.BackOffReported || !hasPullBackOff(m.Error.Reason) {
		return
	}
	if shown := m.FailedAt.Add(d.in.Policy.ImageErrorShown); d.in.Now.Before(shown) {
		d.wakeAt(shown)
		return
	}
	m.BackOffReported = true
	d.event(false, a.Container, "BackOff", "Back-off pulling image %q", a.Image)
	d.event(true, a.Container, "Failed", "Error: ImagePullBackOff")
}

// hasPullBackOff reports whether a failure with this reason turns into ImagePullBackOff. Errors that occur before a
// pull is attempted keep their own reason.
func hasPullBackOff(reason string) bool {
	switch reason {
	case "ErrImageNeverPull", "InvalidImageName", "ImageInspectError":
		return false
	}
	return true
}

// waiting returns the waiting state of a container whose image is not available, or nil.
func (m ImageMemory) waiting() *Waiting {
	if m.Error == nil || !m.BackOffReported {
		return m.Error
	}
	return &Waiting{
		Reason:  "ImagePullBackOff",
		Message: fmt.Sprintf("Back-off pulling image %q: %s: %s", m.Image, m.Error.Reason, m.Error.Message),
	}
}

// ensureImageVolumes makes sure that the images of image volumes are present. It reports whether all image volumes
// that c mounts are ready.
func (d *decision) ensureImageVolumes(c *v1.Container) bool {
	ready := true
	for i := range d.in.Pod.Spec.Volumes {
		vol := &d.in.Pod.Spec.Volumes[i]
		if vol.Image == nil {
			continue
		}
		m := d.mem.Volumes[vol.Name]
		if m.Ref == "" {
			ready = ready && !slices.ContainsFunc(c.VolumeMounts, func(mount v1.VolumeMount) bool { return mount.Name == vol.Name })
			d.requestPull(&m, Action{
				ID: "pull-volume:" + vol.Name, Kind: PullImage, Volume: vol.Name, Image: vol.Image.Reference,
				Why: fmt.Sprintf("image volume, pullPolicy %s", vol.Image.PullPolicy),
			})
			d.mem.Volumes[vol.Name] = m
		}
	}
	return ready
}

// volumeWaiting returns the waiting state of a container that mounts an image volume whose image is
// not available, or nil.
func (d *decision) volumeWaiting(c *v1.Container) *Waiting {
	for _, mount := range c.VolumeMounts {
		if m, ok := d.mem.Volumes[mount.Name]; ok && m.Ref == "" {
			if w := m.waiting(); w != nil {
				return w
			}
		}
	}
	return nil
}

// podReady reports whether sandbox, volumes and devices are ready for a container to start.
func (d *decision) podReady(subject string) bool {
	switch {
	case !d.claimsReady():
		d.waitFor(subject, "the devices of the pod's resource claims", time.Time{})
	case d.in.Observed.Volumes != Present:
		d.waitFor(subject, "the volumes", time.Time{})
	case d.sandbox() == nil:
		d.waitFor(subject, "the sandbox", time.Time{})
	default:
		return true
	}
	return false
}

// volumeRefs returns the pulled image reference for each of the pod's image volumes. Containers mount images by
// reference rather than by tag, because a tag could later point to an image that the pod is not authorized to use.
func (d *decision) volumeRefs() map[string]string {
	refs := make(map[string]string, len(d.mem.Volumes))
	for name, m := range d.mem.Volumes {
		refs[name] = m.Ref
	}
	return refs
}
