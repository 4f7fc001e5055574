package podspec

import (
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/proa-project/proa/internal/controlplane/apiserver/meta"
)

func claimNames(spec *v1.PodSpec) sets.Set[string] {
	names := sets.Set[string]{}
	for _, c := range spec.ResourceClaims {
		if c.Name != "" {
			names.Insert(c.Name)
		}
	}
	return names
}

// checkResourceClaims validates spec.resourceClaims.
func (s *scope) checkResourceClaims() field.ErrorList {
	var errs field.ErrorList
	seen := sets.Set[string]{}
	for i, claim := range s.spec.ResourceClaims {
		at := s.path.Child("resourceClaims").Index(i)
		if s.pod != nil {
			if _, mirror := s.pod.Annotations[v1.MirrorPodAnnotationKey]; mirror {
				errs = append(errs, field.Forbidden(field.NewPath(""), "static pods do not support resource claims"))
				continue
			}
		}
		switch {
		case claim.Name == "":
			errs = append(errs, field.Required(at.Child("name"), ""))
		case seen.Has(claim.Name):
			errs = append(errs, field.Duplicate(at.Child("name"), claim.Name))
		default:
			errs = append(errs, meta.DNSLabel(at.Child("name"), claim.Name)...)
			seen.Insert(claim.Name)
		}
		errs = append(errs, checkClaimSource(claim, at)...)
	}
	return errs
}

func checkClaimSource(claim v1.PodResourceClaim, at *field.Path) field.ErrorList {
	var errs field.ErrorList
	name, template := claim.ResourceClaimName, claim.ResourceClaimTemplateName
	if name != nil && template != nil {
		errs = append(errs, field.Invalid(at, claim, "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified"))
	}
	if name == nil && template == nil {
		errs = append(errs, field.Invalid(at, claim, "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`"))
	}
	if name != nil {
		errs = append(errs, objectName(at.Child("resourceClaimName"), *name)...)
	}
	if template != nil {
		errs = append(errs, objectName(at.Child("resourceClaimTemplateName"), *template)...)
	}
	return errs
}

// checkClaimNames validates a container's resources.claims. Each entry references a whole claim or one of its requests,
// and entries must not overlap.
func checkClaimNames(uses []v1.ResourceClaim, known sets.Set[string], path *field.Path) field.ErrorList {
	var errs field.ErrorList
	used := sets.Set[string]{} // references seen so far, as "claim" or "claim/request"
	partlyUsed := sets.Set[string]{}
	for i, use := range uses {
		at := path.Index(i)
		if use.Name == "" {
			errs = append(errs, field.Required(at, ""))
			continue
		}
		key := use.Name
		if used.Has(use.Name) {
			errs = append(errs, field.Duplicate(at, use.Name))
		} else {
			if use.Request != "" {
				errs = append(errs, meta.DNSLabel(at.Child("request"), use.Request)...)
				key += "/" + use.Request
				partlyUsed.Insert(use.Name)
			}
			if used.Has(key) {
				errs = append(errs, field.Duplicate(at, key))
			} else if use.Request == "" && partlyUsed.Has(use.Name) {
				errs = append(errs, field.Duplicate(at, use.Name))
			}
			used.Insert(key)
		}
		if !known.Has(use.Name) {
			errs = append(errs, unknownClaim(use.Name, known, at))
		}
	}
	return errs
}

// maxListedClaims limits how many claim names an "unknown claim" error lists, because every such error repeats the
// list.
const maxListedClaims = 16

// listClaims joins the claim names for an error message, truncating overlong names.
func listClaims(known sets.Set[string]) string {
	names := sets.List(known)
	for i, name := range names {
		names[i] = name[:min(len(name), validation.DNS1123LabelMaxLength)]
	}
	return strings.Join(names, ", ")
}

func unknownClaim(name string, known sets.Set[string], at *field.Path) *field.Error {
	err := field.NotFound(at, name)
	err.Detail = "must be one of the names in pod.spec.resourceClaims"
	if len(known) == 0 {
		err.Detail += " which is empty"
	} else if len(known) <= maxListedClaims {
		err.Detail += ": " + listClaims(known)
	}
	return err
}
