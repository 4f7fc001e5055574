package admit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/user"

	"github.com/proa-project/proa/internal/kube/restoring"
)

// RestoreHold rejects writes in a namespace that a restore holds, because their authors may have seen only some of its
// objects. The response has no Retry-After, with which a client would send the same decision again.
func RestoreHold(cached func(name string) (*corev1.Namespace, error), latest namespaceGetter) admission.Interface {
	isHeld := func(namespace *corev1.Namespace) bool {
		_, is := restoring.HoldOf(namespace, time.Now())
		return is
	}
	check := func(ctx context.Context, r Request[runtime.Object]) error {
		if !isInNamespace(r) {
			return checkHoldIsNotSet(r)
		}
		if namespace, err := cached(r.GetNamespace()); err == nil && !isHeld(namespace) || passesHold(r) {
			return nil
		}

		switch namespace, err := latest(ctx, r.GetNamespace()); {
		case notFound(err):
			return nil
		case err != nil || !isHeld(namespace):
			return err
		}
		return apierrors.NewServiceUnavailable(fmt.Sprintf(
			"namespace %s is being restored: if `proa restore` was interrupted, repeat it, or delete the namespace", r.GetNamespace()))
	}

	// It precedes the mutating webhooks, which may have effects.
	return Plugin[runtime.Object]{
		Resource: everyResource, Operations: []admission.Operation{admission.Create, admission.Update, admission.Delete}, Mutate: check,
	}
}

// passesHold reports whether running pods depend on a write, or it is only a report or a query.
func passesHold(a admission.Attributes) bool {
	resource := a.GetResource().GroupResource()
	switch {
	case resource == coordinationv1.Resource("leases"):
		return a.GetOperation() == admission.Update
	case resource == corev1.Resource("events"), resource.Group == eventsv1.GroupName, resource.Group == authorizationv1.GroupName:
		return true
	case resource == corev1.Resource("serviceaccounts") && a.GetSubresource() == "token":
		return true
	case resource == pods && (a.GetSubresource() == "binding" || a.GetSubresource() == "status"): // a restored pod has its gate
		return true
	}
	return a.GetUserInfo() != nil && slices.Contains(a.GetUserInfo().GetGroups(), user.NodesGroup)
}

// checkHoldIsNotSet lets clients remove a hold, but not set one, with which they could keep their pods from being evicted.
func checkHoldIsNotSet(r Request[runtime.Object]) error {
	holdOf := func(o runtime.Object) string {
		if namespace, ok := o.(*corev1.Namespace); ok && namespace != nil {
			return namespace.Annotations[restoring.HoldAnnotation]
		}
		return ""
	}
	if hold := holdOf(r.Object); hold != "" && hold != holdOf(r.Old) {
		return admission.NewForbidden(r, errors.New("only `proa restore` sets the annotation "+restoring.HoldAnnotation))
	}
	return nil
}
