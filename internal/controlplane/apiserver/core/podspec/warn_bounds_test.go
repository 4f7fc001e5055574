package podspec

import (
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestPairwiseWarningsAreBounded(t *testing.T) {
	w := &warner{spec: &v1.PodSpec{
		Containers: []v1.Container{{Ports: slices.Repeat([]v1.ContainerPort{{ContainerPort: 80}}, 200)}},
		Volumes:    []v1.Volume{{VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{Items: slices.Repeat([]v1.KeyToPath{{Path: "a"}}, 200)}}}},
	}}
	for _, check := range []func(){w.ports, w.virtualPaths} {
		w.warnings = nil
		if check(); len(w.warnings) != maxPairWarnings {
			t.Errorf("%d warnings for 200 equal entries, want %d", len(w.warnings), maxPairWarnings)
		}
	}
}
