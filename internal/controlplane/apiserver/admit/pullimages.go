package admit

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
)

// AlwaysPullImages sets every pull policy to Always, so that a pod needs credentials even for an image that its node has.
func AlwaysPullImages() admission.Interface {
	return Plugin[*corev1.Pod]{Resource: pods, Operations: onWrite,
		Mutate: func(_ context.Context, r Request[*corev1.Pod]) error {
			for _, use := range imagesToPull(r) {
				*use.policy = corev1.PullAlways
			}
			return nil
		},
		Check: func(_ context.Context, r Request[*corev1.Pod]) error {
			var errs []error
			for _, use := range imagesToPull(r) {
				if *use.policy != corev1.PullAlways {
					errs = append(errs, admission.NewForbidden(r, field.NotSupported(use.path, *use.policy, []corev1.PullPolicy{corev1.PullAlways})))
				}
			}
			return utilerrors.NewAggregate(errs)
		}}
}

// imageUse is a container or an image volume.
type imageUse struct {
	image  string
	policy *corev1.PullPolicy
	path   *field.Path // of the policy
}

// imagesToPull returns all of the pod's images, or none for an update that adds no image. Pods that are older than the
// plugin can thus still be updated.
func imagesToPull(r Request[*corev1.Pod]) []imageUse {
	uses := imageUses(&r.Object.Spec)
	if r.GetOperation() == admission.Create {
		return uses
	}
	old := sets.New[string]()
	for _, use := range imageUses(&r.Old.Spec) {
		old.Insert(use.image)
	}
	for _, use := range uses {
		if !old.Has(use.image) {
			return uses
		}
	}
	return nil
}

func imageUses(spec *corev1.PodSpec) (uses []imageUse) {
	add := func(list string, i int, c *corev1.Container) {
		uses = append(uses, imageUse{c.Image, &c.ImagePullPolicy, field.NewPath("spec", list).Index(i).Child("imagePullPolicy")})
	}
	for i := range spec.InitContainers {
		add("initContainers", i, &spec.InitContainers[i])
	}
	for i := range spec.Containers {
		add("containers", i, &spec.Containers[i])
	}
	for i := range spec.EphemeralContainers {
		add("ephemeralContainers", i, (*corev1.Container)(&spec.EphemeralContainers[i].EphemeralContainerCommon))
	}
	for i, v := range spec.Volumes {
		if v.Image != nil {
			uses = append(uses, imageUse{v.Image.Reference, &v.Image.PullPolicy, field.NewPath("spec", "volumes").Index(i).Child("image", "pullPolicy")})
		}
	}
	return uses
}
