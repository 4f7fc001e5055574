package admit

import (
	"context"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
)

func amounts(pairs ...string) corev1.ResourceList {
	out := corev1.ResourceList{}
	for i := 0; i < len(pairs); i += 2 {
		out[corev1.ResourceName(pairs[i])] = resource.MustParse(pairs[i+1])
	}
	return out
}

func limitRange(items ...corev1.LimitRangeItem) LimitRanges {
	return func(context.Context, string) ([]*corev1.LimitRange, error) {
		return []*corev1.LimitRange{{Spec: corev1.LimitRangeSpec{Limits: items}}}, nil
	}
}

// validate returns the plugin's result for a new object, or for an update if old is set.
func validate(t *testing.T, plugin admission.Interface, kind, subresource string, now, old runtime.Object) error {
	t.Helper()
	operation := admission.Create
	if old != nil {
		operation = admission.Update
	}
	a := admission.NewAttributesRecord(now, old, schema.GroupVersionKind{}, "ns", "x", corev1.SchemeGroupVersion.WithResource(kind), subresource, operation, nil, false, nil)
	return plugin.(admission.ValidationInterface).Validate(t.Context(), a, nil)
}

func claimOf(size string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{Resources: corev1.VolumeResourceRequirements{Requests: amounts("storage", size)}}}
}

// A claim from before the LimitRange can be labelled, and its finalizers removed.
func TestLimitsOfClaims(t *testing.T) {
	plugin := ClaimLimitRanger(limitRange(corev1.LimitRangeItem{Type: corev1.LimitTypePersistentVolumeClaim, Min: amounts("storage", "1Gi"), Max: amounts("storage", "5Gi")}))
	for name, c := range map[string]struct {
		now, old string
		allowed  bool
	}{
		"new":                 {"5Gi", "", true},
		"new and too large":   {"6Gi", "", false},
		"unchanged":           {"9Gi", "9Gi", true},
		"unchanged and small": {"1Mi", "1Mi", true},
		"grown":               {"5Gi", "2Gi", true},
		"grown too much":      {"6Gi", "2Gi", false},
	} {
		var old runtime.Object
		if c.old != "" {
			old = claimOf(c.old)
		}
		if err := validate(t, plugin, "persistentvolumeclaims", "", claimOf(c.now), old); (err == nil) != c.allowed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func podOf(containers ...corev1.ResourceRequirements) *corev1.Pod {
	pod := &corev1.Pod{}
	for i, r := range containers {
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: string(rune('a' + i)), Resources: r})
	}
	return pod
}

func TestLimitsOfResizedPods(t *testing.T) {
	plugin := PodLimitRanger(limitRange(
		corev1.LimitRangeItem{Type: corev1.LimitTypeContainer, Min: amounts("cpu", "50m"), Max: amounts("cpu", "1", "memory", "1Gi")},
		corev1.LimitRangeItem{Type: corev1.LimitTypePod, Max: amounts("cpu", "2")},
	))
	container := func(cpu, memory string) corev1.ResourceRequirements {
		return corev1.ResourceRequirements{Requests: amounts("cpu", cpu), Limits: amounts("cpu", cpu, "memory", memory)}
	}
	earlier := podOf(container("4", "64Mi"), container("100m", "64Mi"))
	for name, c := range map[string]struct {
		now     *corev1.Pod
		allowed bool
	}{
		"memory, with an existing CPU limit": {podOf(container("4", "128Mi"), container("100m", "64Mi")), true},
		"too much memory":                    {podOf(container("4", "2Gi"), container("100m", "64Mi")), false},
		"less CPU, but still too much":       {podOf(container("3", "64Mi"), container("100m", "64Mi")), false},
		"less CPU":                           {podOf(container("1", "64Mi"), container("100m", "64Mi")), true},
		"too little CPU":                     {podOf(container("4", "64Mi"), container("10m", "64Mi")), false},
	} {
		if err := validate(t, plugin, "pods", "resize", c.now, earlier); (err == nil) != c.allowed {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := validate(t, plugin, "pods", "", earlier, nil); err == nil {
		t.Error("the pod from before is allowed as a new one")
	}
}

func TestLimitsOfPodsWithAnUnlimitedContainer(t *testing.T) {
	limited := func(cpu string) corev1.ResourceRequirements {
		return corev1.ResourceRequirements{Requests: amounts("cpu", "1"), Limits: amounts("cpu", cpu)}
	}
	withInit, withOwn := podOf(limited("2")), podOf(limited("1"), corev1.ResourceRequirements{})
	withInit.Spec.InitContainers = []corev1.Container{{Name: "init"}}
	withOwn.Spec.Resources = new(limited("3"))

	for _, item := range []corev1.LimitRangeItem{{Max: amounts("cpu", "2")}, {MaxLimitRequestRatio: amounts("cpu", "2")}} {
		item.Type = corev1.LimitTypePod
		for name, c := range map[string]struct {
			pod     *corev1.Pod
			allowed bool
		}{
			"beside a limited one":    {podOf(limited("2"), corev1.ResourceRequirements{}), true},
			"an init container":       {withInit, true},
			"beside too high a limit": {podOf(limited("3"), corev1.ResourceRequirements{}), false},
			"too high a pod's limit":  {withOwn, false},
			"alone":                   {podOf(corev1.ResourceRequirements{}), false},
		} {
			if err := validate(t, PodLimitRanger(limitRange(item)), "pods", "", c.pod, nil); (err == nil) != c.allowed {
				t.Errorf("%s, with %+v: %v", name, item, err)
			}
		}
	}
}

func TestRatioMayEqualTheMaximum(t *testing.T) {
	for request := 1; request < 1000; request++ {
		for excess := range 2 {
			requests, limits := amounts("cpu", fmt.Sprint(request, "m")), amounts("cpu", fmt.Sprint(3*request+excess, "m"))
			if err := checkRatio(corev1.LimitTypeContainer, "cpu", resource.MustParse("3"), requests, limits); (err == nil) != (excess == 0) {
				t.Fatalf("request %s, limit %s: %v", requests.Cpu(), limits.Cpu(), err)
			}
		}
	}
}
