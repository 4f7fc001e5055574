package apiserver_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
)

const statusesYAML = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: statuses}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [pods/status]}]
  validations: [{expression: "object.status.?reason != optional.of('Secret')", message: "no such reason"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: statuses}
spec: {policyName: statuses, validationActions: [Deny]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: statuses}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [pods/status]}]
  mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/status/message', value: 'mutated'}]"}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: statuses}
spec: {policyName: statuses}
`

func TestPodStatusUpdaterIsLikeARequest(t *testing.T) {
	s := apitest.Start(t)
	makeDefaultAccount(t, s)
	newKubectl(t, s).stdin(statusesYAML, "create", "-f", "-")
	pods := s.Client.CoreV1().Pods("default")
	update, err := s.PodStatusUpdater("kubelet")
	if err != nil {
		t.Fatal(err)
	}
	create := func(name string) *corev1.Pod {
		pod, err := pods.Create(t.Context(), simplePod(name), metav1.CreateOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return pod
	}
	eventually(t, "the policies are in force", func() bool {
		if _, err := update(t.Context(), create(rand.String(8)), &corev1.PodStatus{Reason: "Secret"}); err == nil || !strings.Contains(err.Error(), "no such reason") {
			return false
		}
		pod, err := update(t.Context(), create(rand.String(8)), &corev1.PodStatus{})
		return err == nil && pod.Status.Message == "mutated"
	})

	direct, requested := create("direct"), create("requested")
	first := direct
	ready := []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	for _, status := range []corev1.PodStatus{
		{Phase: corev1.PodRunning, PodIPs: []corev1.PodIP{{IP: "100.64.0.1"}}, Conditions: ready},
		{Phase: corev1.PodFailed, Reason: "Evicted"},
	} {
		given, was := direct, direct.DeepCopy()
		if direct, err = update(t.Context(), given, &status); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(was, given); diff != "" {
			t.Errorf("the argument has changed: %s", diff)
		}
		requested.Status = status
		if requested, err = pods.UpdateStatus(t.Context(), requested, metav1.UpdateOptions{FieldManager: "kubelet"}); err != nil {
			t.Fatal(err)
		}
		anyTime := cmpopts.IgnoreFields(metav1.ManagedFieldsEntry{}, "Time")
		if diff := cmp.Diff(requested.Status, direct.Status) + cmp.Diff(requested.ManagedFields, direct.ManagedFields, anyTime); diff != "" {
			t.Errorf("%s (-request +direct): %s", status.Phase, diff)
		}
	}
	if _, err := update(t.Context(), first, &corev1.PodStatus{}); !apierrors.IsConflict(err) {
		t.Errorf("a pod that has changed: %v", err)
	}
	if _, err := update(t.Context(), direct, &corev1.PodStatus{PodIP: "no address"}); !apierrors.IsInvalid(err) {
		t.Errorf("a wrong status: %v", err)
	}
	direct.Name = "absent"
	if _, err := update(t.Context(), direct, &corev1.PodStatus{}); !apierrors.IsNotFound(err) {
		t.Errorf("a pod that does not exist: %v", err)
	}
}
