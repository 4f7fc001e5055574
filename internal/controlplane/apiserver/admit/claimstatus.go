package admit

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/endpoints/filters"
	"k8s.io/apiserver/pkg/endpoints/handlers/responsewriters"
)

// ClaimStatus requires additional permissions for ResourceClaim status updates: resourceclaims/binding to allocate or
// reserve a claim, and resourceclaims/driver, with the driver's name, to report device status.
func ClaimStatus(a authorizer.UnconditionalAuthorizer) admission.Interface {
	return Plugin[*resourceapi.ResourceClaim]{Resource: resourceapi.Resource("resourceclaims"), Subresources: []string{"status"}, Operations: onUpdate,
		Check: func(ctx context.Context, r Request[*resourceapi.ResourceClaim]) error {
			if r.GetSubresource() != "status" || r.Old == nil || r.Object == nil {
				return nil
			}
			rejected := append(mayBind(ctx, a, &r.Object.Status, &r.Old.Status), mayReport(ctx, a, &r.Object.Status, &r.Old.Status)...)
			if len(rejected) == 0 {
				return nil
			}
			return apierrors.NewInvalid(schema.GroupKind{Group: resourceapi.GroupName, Kind: r.GetKind().Kind}, r.GetName(), rejected)
		}}
}

func mayBind(ctx context.Context, a authorizer.UnconditionalAuthorizer, now, old *resourceapi.ResourceClaimStatus) field.ErrorList {
	if equality.Semantic.DeepEqual(now.Allocation, old.Allocation) && equality.Semantic.DeepEqual(now.ReservedFor, old.ReservedFor) {
		return nil
	}
	at := field.NewPath("status", "allocation")
	request, err := filters.GetAuthorizerAttributes(ctx)
	if err != nil {
		return field.ErrorList{field.InternalError(at, err)}
	}
	verb := request.GetVerb()
	if err := authorize(ctx, a, part{request, verb, resourceapi.SubresourceBinding, "", ""}); err != nil {
		return field.ErrorList{field.Forbidden(at, fmt.Sprintf(`changing status.allocation or status.reservedFor requires resource="resourceclaims/binding", verb="%s" permission: %s`, verb, err))}
	}
	return nil
}

func mayReport(ctx context.Context, a authorizer.UnconditionalAuthorizer, now, old *resourceapi.ResourceClaimStatus) (rejected field.ErrorList) {
	drivers := changedDrivers(now.Devices, old.Devices)
	if now.Allocation == nil || len(drivers) == 0 {
		// No permission is needed if no device status changed, or if the statuses are removed along with the
		// allocation.
		return nil
	}
	at := field.NewPath("status", "devices")
	request, err := filters.GetAuthorizerAttributes(ctx)
	if err != nil {
		return field.ErrorList{field.InternalError(at, err)}
	}
	verbs := []string{resourceapi.VerbPrefixArbitraryNode + request.GetVerb()}
	if node := nodeOf(now.Allocation); node != "" && runsOn(request.GetUser(), node) {
		verbs = slices.Insert(verbs, 0, resourceapi.VerbPrefixAssociatedNode+request.GetVerb())
	}
	for _, driver := range drivers {
		err := authorizeAny(ctx, a, verbs, part{request, "", resourceapi.SubresourceDriver, request.GetNamespace(), driver})
		if err != nil {
			rejected = append(rejected, field.Forbidden(at, fmt.Sprintf(`changing status.devices requires resource="resourceclaims/driver", verb="%s" permission: %s`, verbs, err)))
		}
	}
	return rejected
}

// changedDrivers returns the sorted names of the drivers whose devices were added, changed or removed.
func changedDrivers(now, old []resourceapi.AllocatedDeviceStatus) (drivers []string) {
	note := func(these, others []resourceapi.AllocatedDeviceStatus) {
		for _, d := range these {
			if !slices.ContainsFunc(others, func(o resourceapi.AllocatedDeviceStatus) bool { return equality.Semantic.DeepEqual(d, o) }) {
				drivers = append(drivers, d.Driver)
			}
		}
	}
	note(now, old)
	note(old, now)
	slices.Sort(drivers)
	return slices.Compact(drivers)
}

// nodeOf returns the name of the node that an allocation is restricted to, or "" if it is not restricted to one node.
func nodeOf(a *resourceapi.AllocationResult) string {
	if a.NodeSelector == nil || len(a.NodeSelector.NodeSelectorTerms) != 1 {
		return ""
	}
	term := a.NodeSelector.NodeSelectorTerms[0]
	if len(term.MatchExpressions) > 0 || len(term.MatchFields) != 1 {
		return ""
	}
	if f := term.MatchFields[0]; f.Key == "metadata.name" && f.Operator == corev1.NodeSelectorOpIn && len(f.Values) == 1 {
		return f.Values[0]
	}
	return ""
}

// runsOn reports whether u is the service account of a pod on the given node.
func runsOn(u user.Info, node string) bool {
	_, _, err := serviceaccount.SplitUsername(u.GetName())
	return err == nil && slices.Equal(u.GetExtra()[serviceaccount.NodeNameKey], []string{node})
}

// authorizeAny returns nil if any of the verbs is allowed, and otherwise the error for the first verb.
func authorizeAny(ctx context.Context, a authorizer.UnconditionalAuthorizer, verbs []string, p part) (first error) {
	for _, p.verb = range verbs {
		err := authorize(ctx, a, p)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	return first
}

func authorize(ctx context.Context, a authorizer.UnconditionalAuthorizer, p part) error {
	decision, reason, err := a.Authorize(ctx, p)
	switch {
	case decision == authorizer.DecisionAllow:
		return nil
	case err != nil && reason != "":
		reason = fmt.Sprintf("%v: %s", err, reason)
	case err != nil:
		reason = err.Error()
	}
	return responsewriters.ForbiddenStatusError(p, reason)
}

// part overrides some of a request's authorization attributes for an additional permission check.
type part struct {
	authorizer.Attributes
	verb, subresource, namespace, name string
}

func (p part) GetVerb() string        { return p.verb }
func (p part) GetSubresource() string { return p.subresource }
func (p part) GetNamespace() string   { return p.namespace }
func (p part) GetName() string        { return p.name }
