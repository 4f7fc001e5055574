package admit

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/client-go/rest"
)

func TestImagePolicyCoversEphemeralContainers(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		review, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion": "imagepolicy.k8s.io/v1alpha1", "kind": "ImageReview", "status": {"allowed": %t}}`, !strings.Contains(string(review), "banned"))
	}))
	defer backend.Close()
	plugin, err := ImagePolicyWebhook(ImagePolicy{client: &rest.Config{Host: backend.URL}}, func(*rest.Config) {})
	if err != nil {
		t.Fatal(err)
	}
	for image, allowed := range map[string]bool{"banned": false, "other": true} {
		pod, v1 := &corev1.Pod{}, corev1.SchemeGroupVersion
		pod.Spec.EphemeralContainers = []corev1.EphemeralContainer{{EphemeralContainerCommon: corev1.EphemeralContainerCommon{Image: image}}}
		request := admission.NewAttributesRecord(pod, &corev1.Pod{}, v1.WithKind("Pod"), "n", "p", v1.WithResource("pods"), "ephemeralcontainers", admission.Update, nil, false, nil)
		if err := plugin.(admission.ValidationInterface).Validate(t.Context(), request, nil); (err == nil) != allowed {
			t.Errorf("%s: %v", image, err)
		}
	}
}
