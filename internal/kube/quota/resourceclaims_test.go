package quota

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

func claim(name string, requests ...resourceapi.DeviceRequest) *resourceapi.ResourceClaim {
	return &resourceapi.ResourceClaim{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: resourceapi.ResourceClaimSpec{Devices: resourceapi.DeviceClaim{Requests: requests}}}
}

func exactly(class string, mode resourceapi.DeviceAllocationMode, n int64) resourceapi.DeviceRequest {
	return resourceapi.DeviceRequest{Exactly: &resourceapi.ExactDeviceRequest{DeviceClassName: class, AllocationMode: mode, Count: n}}
}

// claimsOf returns the calculation with the classes gpu (extended resource example.com/gpu) and nic, and these pods and claims.
func claimsOf(pods []*v1.Pod, claims []*resourceapi.ResourceClaim) ResourceClaims {
	return ResourceClaims{
		Classes: func() ([]*resourceapi.DeviceClass, error) {
			return []*resourceapi.DeviceClass{
				{ObjectMeta: metav1.ObjectMeta{Name: "gpu"}, Spec: resourceapi.DeviceClassSpec{ExtendedResourceName: new("example.com/gpu")}},
				{ObjectMeta: metav1.ObjectMeta{Name: "nic"}},
			}, nil
		},
		Claims: func(string) ([]*resourceapi.ResourceClaim, error) { return claims, nil },
		Pod: func(_, name string) (*v1.Pod, error) {
			for _, p := range pods {
				if p.Name == name {
					return p, nil
				}
			}
			return nil, apierrors.NewNotFound(schema.GroupResource{Resource: "pods"}, name)
		},
		Now: func() time.Time { return now },
	}
}

func TestResourceClaim(t *testing.T) {
	one := resourceapi.DeviceAllocationModeExactCount
	for name, c := range map[string]struct {
		claim *resourceapi.ResourceClaim
		want  map[v1.ResourceName]string
	}{
		"a class with an extended resource": {claim("c", exactly("gpu", one, 2), exactly("gpu", one, 1)), map[v1.ResourceName]string{
			"gpu.deviceclass.resource.k8s.io/devices": "3", "requests.example.com/gpu": "3", "requests.deviceclass.resource.kubernetes.io/gpu": "3"}},
		"a class without": {claim("c", exactly("nic", one, 1)), map[v1.ResourceName]string{"nic.deviceclass.resource.k8s.io/devices": "1"}},
		"all devices":     {claim("c", exactly("nic", resourceapi.DeviceAllocationModeAll, 0)), map[v1.ResourceName]string{"nic.deviceclass.resource.k8s.io/devices": "32"}},
		"alternatives": {claim("c", resourceapi.DeviceRequest{FirstAvailable: []resourceapi.DeviceSubRequest{
			{DeviceClassName: "nic", AllocationMode: one, Count: 1}, {DeviceClassName: "nic", AllocationMode: one, Count: 4}, {DeviceClassName: "other", AllocationMode: one, Count: 2},
		}}), map[v1.ResourceName]string{"nic.deviceclass.resource.k8s.io/devices": "4", "other.deviceclass.resource.k8s.io/devices": "2"}},
	} {
		t.Run(name, func(t *testing.T) {
			calculation := claimsOf(nil, nil)
			used, err := calculation.Usage(c.claim)
			if err != nil {
				t.Fatal(err)
			}
			c.want["count/resourceclaims.resource.k8s.io"] = "1"
			expect(t, used, c.want)
			for resource := range used {
				if !calculation.Counts(resource) {
					t.Errorf("%s is used and does not count", resource)
				}
			}
		})
	}
	for _, name := range []v1.ResourceName{"pods", "requests.cpu", "requests.example.com/other", "requests.deviceclass.resource.kubernetes.io/nic"} {
		if claimsOf(nil, nil).Counts(name) {
			t.Errorf("%s counts for claims", name)
		}
	}
}

// The pod of the test requests two GPUs, for which the scheduler makes a claim.
func TestClaimForExtendedResourcesIsNotCountedTwice(t *testing.T) {
	owner := pod(func(p *v1.Pod) { p.Name, p.UID = "p", "1" })
	made := func(name string, created time.Time) *resourceapi.ResourceClaim {
		c := claim(name, exactly("gpu", resourceapi.DeviceAllocationModeExactCount, 2))
		c.CreationTimestamp = metav1.NewTime(created)
		c.Annotations = map[string]string{resourceapi.ExtendedResourceClaimAnnotation: "true"}
		c.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: "p", UID: "1", Controller: new(true)}}
		return c
	}
	first, second := made("first", now), made("second", now.Add(time.Second))
	both := []*resourceapi.ResourceClaim{second, first}
	usage := func(pods []*v1.Pod, c *resourceapi.ResourceClaim) int64 {
		used, err := claimsOf(pods, both).Usage(c)
		if err != nil {
			t.Fatal(err)
		}
		q := used["requests.example.com/gpu"]
		return q.Value()
	}
	if n := usage([]*v1.Pod{owner}, first); n != 0 {
		t.Errorf("the claim of the pod uses %d, which the pod does already", n)
	}
	if n := usage([]*v1.Pod{owner}, second); n != 2 {
		t.Errorf("another claim in the pod's name uses %d", n)
	}
	if n := usage(nil, first); n != 2 {
		t.Errorf("the claim of a pod that is gone uses %d", n)
	}
	bound := owner.DeepCopy()
	bound.Status.ExtendedResourceClaimStatus = &v1.PodExtendedResourceClaimStatus{ResourceClaimName: "second"}
	if a, b := usage([]*v1.Pod{bound}, first), usage([]*v1.Pod{bound}, second); a != 2 || b != 0 {
		t.Errorf("with the second claim in the pod's status, they use %d and %d", a, b)
	}
	fewer := owner.DeepCopy()
	fewer.Spec.Containers[0].Resources.Requests["example.com/gpu"] = resource.MustParse("1")
	if n := usage([]*v1.Pod{fewer}, first); n != 1 {
		t.Errorf("a claim for more than the pod requests uses %d", n)
	}
}
