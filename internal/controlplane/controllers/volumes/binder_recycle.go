package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/saturate"
)

// Recycler pods have upstream's name and image.
const (
	recyclerPrefix = "recycler-for-"
	recyclerImage  = "registry.k8s.io/build-image/debian-base:trixie-v1.0.1"
)

// recycle advances the scrubbing of a released volume, and makes the volume available once it is empty.
func (c *binder) recycle(ctx context.Context, volume *v1.PersistentVolume) error {
	c.loop.AddAfter(volumePrefix+volume.Name, binderRecheckDelay)
	if users := c.usersOf(volume.Spec.ClaimRef); len(users) > 0 {
		c.recorder.Event(volume, v1.EventTypeNormal, "VolumeFailedRecycle", "Volume is used by pods: "+strings.Join(users, ","))
		return nil
	}
	// The cache is not evidence enough to delete data.
	live, err := c.client.CoreV1().PersistentVolumes().Get(ctx, volume.Name, metav1.GetOptions{})
	if err != nil || live.ResourceVersion != volume.ResourceVersion {
		return err
	}
	var o binderOutcome
	previous := c.recycler.started[volume.Name].pod
	switch done, err := c.recycler.advance(ctx, volume, time.Now()); {
	case done:
		o = binderOutcome{volume: unbind(volume), events: []binderEvent{{true, v1.EventTypeNormal, "VolumeRecycled", "Volume recycled"}}}
	case err != nil && volume.Status.Phase != v1.VolumeFailed:
		message := "Recycle failed: " + err.Error()
		o = binderOutcome{
			volume: inPhase(volume, v1.VolumeFailed, message), events: []binderEvent{{true, v1.EventTypeWarning, "VolumeFailedRecycle", message}},
		}
	}
	if pod := c.recycler.started[volume.Name].pod; pod != "" && pod != previous {
		select {
		case c.newRecyclers <- recyclerRun{volume, pod}:
		case <-ctx.Done():
		}
	}
	return c.write(ctx, volume, nil, o)
}

// usersOf returns the pods that still use a deleted claim. If the claim was created again, its pods use the new one.
func (c *binder) usersOf(claim *v1.ObjectReference) (users []string) {
	if _, err := c.claims.PersistentVolumeClaims(claim.Namespace).Get(claim.Name); err == nil {
		return nil
	}
	all, _ := podsUsing(c.pods, claim.Namespace, claim.Name) // New has added the index
	for _, p := range all {
		if !podEnded(p) {
			users = append(users, reconcile.KeyOf(p))
		}
	}
	slices.Sort(users)
	return users
}

// recycler runs the pods that empty volumes. It trusts only pods that it has created itself, because a user could create
// one that has the right name and leaves the data to the next claim.
type recycler struct {
	pods    corev1client.PodInterface
	started map[string]recycling // by volume name
}

// recycling is the last attempt to empty a volume.
type recycling struct {
	volume, pod types.UID
	retryAt     time.Time // set if the attempt has failed
}

// advance starts or checks the volume's recycler pod, and reports whether it has succeeded.
func (r *recycler) advance(ctx context.Context, volume *v1.PersistentVolume, now time.Time) (done bool, err error) {
	last := r.started[volume.Name]
	switch {
	case now.Before(last.retryAt):
		return false, nil
	case last.volume != volume.UID:
		err = r.start(ctx, volume)
	default:
		done, err = r.check(ctx, volume.Name, last.pod)
	}
	if done || err != nil {
		err = errors.Join(err, r.stop(ctx, volume.Name))
	}
	if err != nil {
		r.started[volume.Name] = recycling{pod: r.started[volume.Name].pod, retryAt: now.Add(binderRecheckDelay)}
	}
	return done, err
}

func (r *recycler) start(ctx context.Context, volume *v1.PersistentVolume) error {
	pod, err := r.pods.Create(ctx, recyclerPod(volume), metav1.CreateOptions{})
	switch {
	case apierrors.IsAlreadyExists(err):
		return cmp.Or(r.pods.Delete(ctx, recyclerPrefix+volume.Name, metav1.DeleteOptions{}), errors.New("old recycler pod found, will retry later"))
	case err != nil:
		return fmt.Errorf("unexpected error creating recycler pod: %w", err)
	}
	r.started[volume.Name] = recycling{volume: volume.UID, pod: pod.UID}
	return nil
}

func (r *recycler) check(ctx context.Context, volume string, uid types.UID) (done bool, err error) {
	pod, err := r.pods.Get(ctx, recyclerPrefix+volume, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err), err == nil && pod.UID != uid:
		return false, errors.New("failed to recycle volume: recycler pod was deleted")
	case err != nil:
		return false, err
	case pod.Status.Phase == v1.PodFailed:
		return false, errors.New("failed to recycle volume: " + cmp.Or(pod.Status.Message, "pod failed, pod.Status.Message unknown"))
	}
	return pod.Status.Phase == v1.PodSucceeded, nil
}

// stop deletes the recycler pod of a volume, if it has one.
func (r *recycler) stop(ctx context.Context, volume string) error {
	if uid := r.started[volume].pod; uid != "" {
		err := r.pods.Delete(ctx, recyclerPrefix+volume, *metav1.NewPreconditionDeleteOptions(string(uid)))
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			return err
		}
	}
	delete(r.started, volume)
	return nil
}

// recyclerPod returns the pod that empties a hostPath or NFS volume. Its deadline has upstream's defaults.
func recyclerPod(volume *v1.PersistentVolume) *v1.Pod {
	const secondsPerGiB = 30
	source, minSeconds := v1.VolumeSource{}, int64(60)
	if nfs := volume.Spec.NFS; nfs != nil {
		source.NFS, minSeconds = &v1.NFSVolumeSource{Server: nfs.Server, Path: nfs.Path}, 300
	} else {
		source.HostPath = &v1.HostPathVolumeSource{Path: volume.Spec.HostPath.Path}
	}
	gibibytes := saturate.Value(*volume.Spec.Capacity.Storage()) >> 30
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: recyclerPrefix + volume.Name}, Spec: v1.PodSpec{
		RestartPolicy: v1.RestartPolicyNever, ActiveDeadlineSeconds: new(min(max(gibibytes*secondsPerGiB, minSeconds), math.MaxInt32)),
		Volumes: []v1.Volume{{Name: "vol", VolumeSource: source}},
		Containers: []v1.Container{{
			Name: "pv-recycler", Image: recyclerImage, VolumeMounts: []v1.VolumeMount{{Name: "vol", MountPath: "/scrub"}},
			Command: []string{"/bin/sh"}, Args: []string{"-c", `test -e /scrub && find /scrub -mindepth 1 -delete && test -z "$(ls -A /scrub)" || exit 1`},
		}},
	}}
	if a := volume.Spec.NodeAffinity; a != nil { // on another node, the path holds other data
		pod.Spec.Affinity = &v1.Affinity{NodeAffinity: &v1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: a.Required}}
	}
	return pod
}
