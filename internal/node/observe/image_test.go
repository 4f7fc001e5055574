package observe

import (
	"testing"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func TestImageNamesAreReportedInFull(t *testing.T) {
	for specified, want := range map[string]string{"busybox": "docker.io/library/busybox:latest", "registry.test/app:1": "registry.test/app:1"} {
		if got := imageOf(&runtimeapi.ContainerStatus{Image: &runtimeapi.ImageSpec{Image: "sha256:1", UserSpecifiedImage: specified}}); got != want {
			t.Errorf("%s is reported as %s, want %s", specified, got, want)
		}
	}
}
