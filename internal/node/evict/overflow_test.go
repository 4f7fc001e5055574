package evict

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestLimitsBeyondInt64AreNotExceeded(t *testing.T) {
	for _, size := range []string{"10E", "5Ei", "1e30"} {
		limit := resource.MustParse(size)
		c := v1.Container{Name: "app", Resources: v1.ResourceRequirements{Limits: v1.ResourceList{v1.ResourceEphemeralStorage: limit}}}
		p := Pod{
			Pod: &v1.Pod{Spec: v1.PodSpec{
				Containers: []v1.Container{c, c},
				Volumes:    []v1.Volume{{Name: "tmp", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{SizeLimit: &limit}}}},
			}},
			Usage: Usage{Disk: 1, Volumes: map[string]int64{"tmp": 1}, Containers: map[string]ContainerUsage{"app": {Disk: 1}}},
		}
		if why := overLimit(&p); why != "" {
			t.Errorf("%s: %s", size, why)
		}
	}
}
