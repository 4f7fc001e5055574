package emulation

import (
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/endpoints/request"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/controlplane/apiserver/resource"
	"github.com/proa-project/proa/internal/controlplane/apiserver/resourceapi"
	"github.com/proa-project/proa/internal/kube/identity"
)

// Resources returns the resources with the fields, defaults and validation of the API.
func (e *Emulator) Resources(latest []resource.Resource) []resource.Resource {
	if e.api.IsDefault() {
		return latest
	}
	all, missing := slices.Clone(latest), e.api.Missing(kubeversion.Rule)
	for i := range all {
		r := &all[i]
		r.Subresources = maps.Clone(r.Subresources)
		if r.Kind == "ResourceSlice" && !e.api.FractionalCapacity() {
			resourceapi.RoundUpFractions(r)
		}
		for _, f := range missing {
			rules[f.Subject](r)
		}
		e.removeFields(r)
		afterDefault(r, e.setNodeVersion)
		e.lowerNodeReports(r)
		for _, beta := range e.beta {
			if beta.Group == r.GroupVersion.Group && beta.Resource == r.Name {
				r.Aliases = append(r.Aliases, beta.GroupVersion())
			}
		}
	}
	return all
}

func (e *Emulator) removeFields(r *resource.Resource) {
	t := reflect.TypeOf(r.New())
	for _, fields := range e.undefaulted {
		if fields.stepsOf(t) != nil {
			r.Default = withoutDefault(r.Default, fields)
		}
	}
	if e.unknown.stepsOf(t) != nil { // defaulting follows all decoding, also that of protobuf and of webhooks' patches
		afterDefault(r, func(obj runtime.Object) { e.unknown.clear(obj) })
	}
	for _, fields := range e.gated {
		if fields.stepsOf(t) != nil {
			drop(r, func(obj, old runtime.Object) bool { return !fields.usedBy(old) && fields.clear(obj) })
		}
	}
}

func withoutDefault(setDefaults func(runtime.Object), fields *fieldSet) func(runtime.Object) {
	return func(obj runtime.Object) {
		given := map[any]bool{} // by address
		fields.visit(obj, func(f reflect.Value) { given[f.Addr().Interface()] = true })
		setDefaults(obj)
		fields.visit(obj, func(f reflect.Value) {
			if !given[f.Addr().Interface()] {
				f.SetZero()
			}
		})
	}
}

// setNodeVersion lowers the version that a proa node reports to the cluster's.
func (e *Emulator) setNodeVersion(n *v1.Node) {
	if v := &n.Status.NodeInfo.KubeletVersion; strings.HasSuffix(*v, ownBuild) && !e.IsOutdated(*v) {
		*v = e.GitVersion()
	}
}

// SeesHidden reports whether a request is routed to hidden resources. Components know only the latest API, so they
// keep it; agents on other hosts can only read it. Authorization applies as usual.
func SeesHidden(r *http.Request) bool {
	return isFromComponent(r.Context()) || r.Method == http.MethodGet && isFromNode(r)
}

func isFromComponent(ctx context.Context) bool {
	caller, _ := request.UserFrom(ctx)
	return identity.IsBuiltIn(caller)
}
