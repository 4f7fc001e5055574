package podlife

import (
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestVictims(t *testing.T) {
	compute := func(cpu string) v1.ResourceList {
		return v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu), v1.ResourceMemory: resource.MustParse("1")}
	}
	pod := func(name string, priority int32, r v1.ResourceRequirements) *v1.Pod {
		p := &v1.Pod{Spec: v1.PodSpec{Priority: &priority, Containers: []v1.Container{{Resources: r}}}}
		p.Name = name
		return p
	}
	requests := func(cpu string) v1.ResourceRequirements { return v1.ResourceRequirements{Requests: compute(cpu)} }
	admitted := []Reservation{
		Reserve(pod("besteffort", 0, v1.ResourceRequirements{})),
		Reserve(pod("small", 0, requests("1"))),
		Reserve(pod("large", 0, requests("2"))),
		Reserve(pod("guaranteed", 0, v1.ResourceRequirements{Requests: compute("4"), Limits: compute("4")})),
		Reserve(pod("critical", systemCritical, requests("1"))),
	}
	elsewhere := pod("new", systemCritical, requests("1"))
	elsewhere.Spec.NodeSelector = map[string]string{"disk": "ssd"}
	for name, c := range map[string]struct {
		pod   *v1.Pod
		slots string
		want  []string
	}{
		"the smallest that suffices":   {pod("new", systemCritical, requests("1")), "9", []string{"small"}},
		"few rather than small":        {pod("new", systemCritical, requests("2")), "9", []string{"large"}},
		"lower classes first":          {pod("new", systemCritical, requests("3")), "9", []string{"large", "small"}},
		"a higher class if it must be": {pod("new", systemCritical, requests("5")), "9", []string{"guaranteed", "small"}},
		"a pod slot":                   {pod("new", systemCritical, v1.ResourceRequirements{}), "5", []string{"besteffort"}},
		"not an equally critical pod":  {pod("new", systemCritical, requests("8")), "9", nil},
		"not for an ordinary pod":      {pod("new", systemCritical-1, requests("1")), "9", nil},
		"not if it is rejected anyway": {elsewhere, "9", nil},
	} {
		node := &v1.Node{Status: v1.NodeStatus{Allocatable: v1.ResourceList{
			v1.ResourceCPU: resource.MustParse("8"), v1.ResourceMemory: resource.MustParse("1Gi"), v1.ResourcePods: resource.MustParse(c.slots),
		}}}
		var got []string
		for _, p := range Victims(node, admitted, c.pod) {
			got = append(got, p.Name)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
