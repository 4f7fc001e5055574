package apiserver_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
)

const bindingsYAML = `
apiVersion: v1
kind: Node
metadata: {name: open, labels: {topology.kubernetes.io/zone: west}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: default, namespace: default}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: nodes}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods/binding]}]
  validations: [{expression: "object.target.name != 'closed'", messageExpression: "'closed to ' + request.userInfo.username"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: nodes}
spec: {policyName: nodes, validationActions: [Deny]}
`

func TestBindPassesAdmission(t *testing.T) {
	s := apitest.Start(t)
	newKubectl(t, s).stdin(bindingsYAML, "create", "-f", "-")
	bind := func(pod, node string) error {
		return s.Binder()(t.Context(), &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: pod}, Target: corev1.ObjectReference{Name: node}})
	}
	eventually(t, "the policy denies", func() bool {
		err := bind("absent", "closed")
		return err != nil && strings.Contains(err.Error(), "closed to system:apiserver")
	})
	if err := bind("p", "open"); !apierrors.IsNotFound(err) {
		t.Errorf("a pod that does not exist: %v", err)
	}
	pods := s.Client.CoreV1().Pods("default")
	if _, err := pods.Create(t.Context(), simplePod("p"), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := bind("p", "open"); err != nil {
		t.Fatal(err)
	}
	if pod, err := pods.Get(t.Context(), "p", metav1.GetOptions{}); err != nil || pod.Spec.NodeName != "open" || pod.Labels[corev1.LabelTopologyZone] != "west" {
		t.Errorf("the pod must have the node and its zone: %+v, %v", pod, err)
	}
	if err := bind("p", "open"); !apierrors.IsConflict(err) {
		t.Errorf("a second binding: %v", err)
	}
}

const eventsYAML = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: events}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [events]}]
  validations: [{expression: "object.reason != 'Secret'", message: "no such reason"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: events}
spec: {policyName: events, validationActions: [Deny]}
`

func TestEventCreatorIsLikeARequest(t *testing.T) {
	s := apitest.Start(t)
	newKubectl(t, s).stdin(eventsYAML, "create", "-f", "-")
	event := func(namespace, name, reason string) *corev1.Event {
		return &corev1.Event{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Reason: reason,
			InvolvedObject: corev1.ObjectReference{Kind: "Pod", Namespace: "default", Name: "p"},
		}
	}
	eventually(t, "the policy denies", func() bool {
		_, err := s.EventCreator()(t.Context(), event("default", rand.String(8), "Secret"))
		return err != nil && strings.Contains(err.Error(), "no such reason")
	})
	created, err := s.EventCreator()(t.Context(), event("default", "e", "Started"))
	if err != nil {
		t.Fatal(err)
	}
	if stored, err := s.Client.EventsV1().Events("default").Get(t.Context(), "e", metav1.GetOptions{}); err != nil || stored.UID != created.UID || stored.Reason != "Started" {
		t.Errorf("stored: %+v, %v; created: %+v", stored, err, created)
	}
	for what, e := range map[string]*corev1.Event{
		"the same name": event("default", "e", "Started"), "no such namespace": event("absent", "e", "Started"), "another namespace": event("kube-system", "e", "Started"),
	} {
		_, want := s.Client.CoreV1().Events(e.Namespace).Create(t.Context(), e, metav1.CreateOptions{})
		if _, got := s.EventCreator()(t.Context(), e); got == nil || want == nil || got.Error() != want.Error() {
			t.Errorf("%s: %v; a request gets %v", what, got, want)
		}
	}
}
