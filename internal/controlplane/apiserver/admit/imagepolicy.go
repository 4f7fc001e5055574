package admit

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	imagepolicy "k8s.io/api/imagepolicy/v1alpha1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/util/webhook"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/sys/trust"
)

// ImagePolicy configures ImagePolicyWebhook. In the file, a time of 0 selects the default, and -1 means none.
type ImagePolicy struct {
	KubeConfigFile string `json:"kubeConfigFile"`
	AllowTTL       int64  `json:"allowTTL"`     // seconds
	DenyTTL        int64  `json:"denyTTL"`      // seconds
	RetryBackoff   int64  `json:"retryBackoff"` // milliseconds
	DefaultAllow   bool   `json:"defaultAllow"`

	client *rest.Config
}

// complete validates the times, sets their defaults, and loads the kubeconfig.
func (p *ImagePolicy) complete() (err error) {
	for _, t := range []struct {
		key          string
		value        *int64
		unset, limit int64
	}{{"allowTTL", &p.AllowTTL, 300, 1800}, {"denyTTL", &p.DenyTTL, 30, 1800}, {"retryBackoff", &p.RetryBackoff, 500, 300_000}} {
		switch {
		case *t.value < -1 || *t.value > t.limit:
			return fmt.Errorf("imagePolicy.%s: must be between -1 and %d", t.key, t.limit)
		case *t.value == 0:
			*t.value = t.unset
		case *t.value == -1:
			*t.value = 0
		}
	}
	if !filepath.IsAbs(p.KubeConfigFile) {
		return errors.New("imagePolicy.kubeConfigFile: must be an absolute path")
	}
	if err = trust.Check(p.KubeConfigFile); err == nil {
		p.client, err = webhook.LoadKubeconfig(p.KubeConfigFile, nil)
	}
	if err != nil {
		return fmt.Errorf("imagePolicy.kubeConfigFile: %w", err)
	}
	return nil
}

const (
	imageAuditPrefix = "imagepolicywebhook.image-policy.k8s.io/"
	cachedVerdicts   = 1024
)

type imageReviewer struct {
	ImagePolicy
	backend  *webhook.GenericWebhook
	verdicts *cache.LRUExpireCache
}

// ImagePolicyWebhook asks a backend whether a pod may use its images. The connect function may edit the client's configuration.
func ImagePolicyWebhook(p ImagePolicy, connect func(*rest.Config)) (admission.Interface, error) {
	scheme := runtime.NewScheme()
	if err := imagepolicy.AddToScheme(scheme); err != nil {
		return nil, err
	}
	connect(p.client)
	backend, err := webhook.NewGenericWebhook(scheme, serializer.NewCodecFactory(scheme), p.client, []schema.GroupVersion{imagepolicy.SchemeGroupVersion},
		webhook.DefaultRetryBackoffWithInitialDelay(time.Duration(p.RetryBackoff)*time.Millisecond))
	reviewer := imageReviewer{p, backend, cache.NewLRUExpireCache(cachedVerdicts)}
	return Plugin[*corev1.Pod]{Resource: pods, Subresources: []string{"ephemeralcontainers"}, Operations: onWrite, Check: reviewer.check}, err
}

func (i imageReviewer) check(ctx context.Context, r Request[*corev1.Pod]) error {
	verdict, err := i.review(ctx, imageReviewOf(r))
	for key, value := range verdict.AuditAnnotations {
		_ = r.AddAnnotation(imageAuditPrefix+key, value) // an invalid key does not change the verdict
	}
	switch {
	case err != nil && i.DefaultAllow:
		metav1.SetMetaDataAnnotation(&r.Object.ObjectMeta, corev1.ImagePolicyFailedOpenKey, "true")
		return r.AddAnnotation(imageAuditPrefix+"failed-open", "true")
	case err != nil:
		return admission.NewForbidden(r, err)
	case verdict.Allowed:
		return nil
	case verdict.Reason != "":
		return admission.NewForbidden(r, fmt.Errorf("image policy webhook backend denied one or more images: %s", verdict.Reason))
	}
	return admission.NewForbidden(r, errors.New("one or more images rejected by webhook backend"))
}

func (i imageReviewer) review(ctx context.Context, spec imagepolicy.ImageReviewSpec) (imagepolicy.ImageReviewStatus, error) {
	key := fmt.Sprintf("%#v", spec)
	if verdict, ok := i.verdicts.Get(key); ok {
		return verdict.(imagepolicy.ImageReviewStatus), nil
	}
	review := &imagepolicy.ImageReview{Spec: spec}
	err := i.backend.WithExponentialBackoff(ctx, func() rest.Result { return i.backend.RestClient.Post().Body(review).Do(ctx) }).Into(review)
	if err != nil {
		return imagepolicy.ImageReviewStatus{}, err
	}
	seconds := i.DenyTTL
	if review.Status.Allowed {
		seconds = i.AllowTTL
	}
	i.verdicts.Add(key, review.Status, time.Duration(seconds)*time.Second)
	return review.Status, nil
}

func imageReviewOf(r Request[*corev1.Pod]) imagepolicy.ImageReviewSpec {
	spec := imagepolicy.ImageReviewSpec{Namespace: r.GetNamespace(), Annotations: map[string]string{}}
	for key, value := range r.Object.Annotations {
		if strings.Contains(key, ".image-policy.k8s.io/") {
			spec.Annotations[key] = value
		}
	}
	if r.GetSubresource() != "" {
		for _, c := range r.Object.Spec.EphemeralContainers {
			spec.Containers = append(spec.Containers, imagepolicy.ImageReviewContainerSpec{Image: c.Image})
		}
		return spec
	}
	for _, c := range slices.Concat(r.Object.Spec.Containers, r.Object.Spec.InitContainers) {
		spec.Containers = append(spec.Containers, imagepolicy.ImageReviewContainerSpec{Image: c.Image})
	}
	return spec
}
