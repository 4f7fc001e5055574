package controllers_test

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestClaimsOfPods(t *testing.T) {
	c := start(t)
	grown := c.metricsGrow(map[string]float64{
		`dynamic_resource_allocation_resource_claims{admin_access="false",allocated="false",source="resource_claim_template"}`:                   1,
		`dynamic_resource_allocation_resourceclaim_creates_total{admin_access="false",owner_api_group="",owner_api_kind="Pod",status="success"}`: 1,
	})
	claims := c.Client.ResourceV1().ResourceClaims(ns)
	spec := resourceapi.ResourceClaimSpec{Devices: resourceapi.DeviceClaim{Requests: []resourceapi.DeviceRequest{{
		Name: "one", Exactly: &resourceapi.ExactDeviceRequest{DeviceClassName: "gpu"}}}}}
	long := strings.Repeat("long-", 12) + "name"
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: long}, Spec: v1.PodSpec{
		Containers:     []v1.Container{{Name: "c", Image: "i"}},
		ResourceClaims: []v1.PodResourceClaim{{Name: "own", ResourceClaimTemplateName: new("gpu")}, {Name: "given", ResourceClaimName: new("shared")}},
	}}
	c.must(claims.Create(t.Context(), &resourceapi.ResourceClaim{ObjectMeta: metav1.ObjectMeta{Name: "shared"}, Spec: spec}, metav1.CreateOptions{}))
	c.must(c.Client.CoreV1().Pods(ns).Create(t.Context(), pod, metav1.CreateOptions{}))
	// The template may come after the pod.
	c.must(c.Client.ResourceV1().ResourceClaimTemplates(ns).Create(t.Context(), &resourceapi.ResourceClaimTemplate{
		ObjectMeta: metav1.ObjectMeta{Name: "gpu"}, Spec: resourceapi.ResourceClaimTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"a": "b"}}, Spec: spec},
	}, metav1.CreateOptions{}))
	c.eventually("the pod knows its claim", func() bool {
		pod, _ = c.Client.CoreV1().Pods(ns).Get(t.Context(), long, metav1.GetOptions{})
		return len(pod.Status.ResourceClaimStatuses) == 1
	})
	grown()
	own, err := claims.Get(t.Context(), *pod.Status.ResourceClaimStatuses[0].ResourceClaimName, metav1.GetOptions{})
	if err != nil || own.Labels["a"] != "b" || !metav1.IsControlledBy(own, pod) || !strings.Contains(own.Name, "-ow") {
		t.Fatalf("%+v, %v", own, err)
	}

	shared, err := claims.Get(t.Context(), "shared", metav1.GetOptions{})
	c.must(shared, err)
	shared.Finalizers = []string{resourceapi.Finalizer}
	shared, err = claims.Update(t.Context(), shared, metav1.UpdateOptions{})
	c.must(shared, err)
	shared.Status = resourceapi.ResourceClaimStatus{
		Allocation: &resourceapi.AllocationResult{Devices: resourceapi.DeviceAllocationResult{Results: []resourceapi.DeviceRequestAllocationResult{
			{Request: "one", Driver: "gpu.example.com", Pool: "p", Device: "d"}}}},
		ReservedFor: []resourceapi.ResourceClaimConsumerReference{{Resource: "pods", Name: pod.Name, UID: pod.UID}},
	}
	c.must(claims.UpdateStatus(t.Context(), shared, metav1.UpdateOptions{}))
	pod.Status.Phase = v1.PodSucceeded
	c.must(c.Client.CoreV1().Pods(ns).UpdateStatus(t.Context(), pod, metav1.UpdateOptions{}))
	c.eventually("the ended pod's devices are free, and its own claim is gone", func() bool {
		all, err := claims.List(t.Context(), metav1.ListOptions{})
		c.must(all, err)
		return len(all.Items) == 1 && all.Items[0].Status.Allocation == nil && len(all.Items[0].Status.ReservedFor) == 0 && len(all.Items[0].Finalizers) == 0
	})
}
