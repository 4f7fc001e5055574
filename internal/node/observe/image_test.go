package observe

import (
	"testing"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func TestImageIsReportedAsTheRuntimeNamesIt(t *testing.T) {
	for _, want := range []string{"docker.io/library/busybox:1", "sha256:1"} {
		status := &runtimeapi.ContainerStatus{Image: &runtimeapi.ImageSpec{Image: want, UserSpecifiedImage: "busybox"}}
		if got := instanceOf(status, nil).Image; got != want {
			t.Errorf("%s is reported as %s", want, got)
		}
	}
}
