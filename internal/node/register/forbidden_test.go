package register

import (
	"errors"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestTheReasonForARejectedRegistrationIsKept(t *testing.T) {
	client := fake.NewClientset()
	client.PrependReactor("create", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(v1.Resource("nodes"), "n1", errors.New("its pod CIDR is taken"))
	})
	r, err := New(Config{Name: "n1", Client: client, Runtime: &fakeRuntime{}, DataDir: t.TempDir(), Root: hostFiles})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.sync(t.Context()); !apierrors.IsForbidden(err) {
		t.Errorf("got %v", err)
	}
}
