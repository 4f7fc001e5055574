package emulation

import (
	"strings"
	"sync"

	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/cel/environment"
	"k8s.io/dynamic-resource-allocation/cel"

	"github.com/proa-project/proa/internal/controlplane/apiserver/resource"
)

// plainCompiler knows no optional features. It is kept here, because the library caches only the last one requested.
var plainCompiler = sync.OnceValue(func() func(string, cel.Options) cel.CompilationResult {
	return cel.GetCompiler(cel.Features{}).CompileCELExpression
})

func withoutSharingInSelectors(r *resource.Resource) {
	if r.GroupVersion == resourcev1.SchemeGroupVersion {
		aroundCheck(r, func(w write[runtime.Object], latest validator[runtime.Object]) field.ErrorList {
			// Compile only valid objects, whose selectors are limited in number and size.
			if errs := latest(w); len(errs) > 0 || len(checkPlainSelectors(w.old)) > 0 {
				return errs
			}
			return checkPlainSelectors(w.obj)
		})
	}
}

func checkPlainSelectors(obj runtime.Object) field.ErrorList {
	for _, s := range selectorsOf(obj) {
		if s.CEL == nil || !strings.Contains(s.CEL.Expression, "allowMultipleAllocations") {
			continue
		}
		if err := plainCompiler()(s.CEL.Expression, cel.Options{EnvType: new(environment.NewExpressions)}).Error; err != nil {
			return field.ErrorList{field.Invalid(field.NewPath("spec"), s.CEL.Expression, err.Detail)}
		}
	}
	return nil
}

func selectorsOf(obj runtime.Object) (all []resourcev1.DeviceSelector) {
	var requests []resourcev1.DeviceRequest
	switch o := obj.(type) {
	case *resourcev1.DeviceClass:
		return o.Spec.Selectors
	case *resourcev1.ResourceClaim:
		requests = o.Spec.Devices.Requests
	case *resourcev1.ResourceClaimTemplate:
		requests = o.Spec.Spec.Devices.Requests
	}
	for _, r := range requests {
		if r.Exactly != nil {
			all = append(all, r.Exactly.Selectors...)
		}
		for _, alternative := range r.FirstAvailable {
			all = append(all, alternative.Selectors...)
		}
	}
	return all
}
