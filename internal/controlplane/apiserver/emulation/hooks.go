package emulation

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/proa-project/proa/internal/controlplane/apiserver/resource"
)

// The functions of this file wrap the hooks of a resource, if its objects have the type T. They cover creation, where
// old is nil, and updates through the resource and all of its subresources.

func is[T runtime.Object](r *resource.Resource) bool {
	_, ok := r.New().(T)
	return ok
}

// eachUpdate edits the rules of all update endpoints. The resource's own has the name "".
func eachUpdate(r *resource.Resource, edit func(name string, u *resource.Update)) {
	edit("", &r.Update)
	for name, u := range r.Subresources {
		edit(name, &u)
		r.Subresources[name] = u
	}
}

func afterDefault[T runtime.Object](r *resource.Resource, f func(T)) {
	if latest := r.Default; is[T](r) {
		r.Default = func(obj runtime.Object) {
			if latest != nil {
				latest(obj)
			}
			f(obj.(T))
		}
	}
}

// write is a creation or an update.
type write[T runtime.Object] struct {
	obj, old    T
	isCreate    bool
	subresource string
}

func aroundPrepare[T runtime.Object](r *resource.Resource, f func(ctx context.Context, w write[T], latest func())) {
	if !is[T](r) {
		return
	}
	create := r.Prepare
	r.Prepare = func(ctx context.Context, obj runtime.Object) {
		f(ctx, write[T]{obj: obj.(T), isCreate: true}, func() {
			if create != nil {
				create(ctx, obj)
			}
		})
	}
	eachUpdate(r, func(name string, u *resource.Update) {
		update := u.PrepareUpdate
		u.PrepareUpdate = func(ctx context.Context, obj, old runtime.Object) {
			f(ctx, write[T]{obj: obj.(T), old: old.(T), subresource: name}, func() {
				if update != nil {
					update(ctx, obj, old)
				}
			})
		}
	})
}

type validator[T runtime.Object] func(write[T]) field.ErrorList

func aroundCheck[T runtime.Object](r *resource.Resource, f func(w write[T], latest validator[T]) field.ErrorList) {
	if !is[T](r) {
		return
	}
	create := r.Check
	r.Check = func(ctx context.Context, obj runtime.Object) field.ErrorList {
		return f(write[T]{obj: obj.(T), isCreate: true}, func(w write[T]) field.ErrorList { return create(ctx, w.obj) })
	}
	eachUpdate(r, func(name string, u *resource.Update) {
		if update := u.CheckUpdate; update != nil {
			u.CheckUpdate = func(ctx context.Context, obj, old runtime.Object) field.ErrorList {
				return f(write[T]{obj: obj.(T), old: old.(T), subresource: name}, func(w write[T]) field.ErrorList { return update(ctx, w.obj, w.old) })
			}
		}
	})
}

// drop calls remove before an object is prepared. remove reports whether it changed obj.
func drop[T runtime.Object](r *resource.Resource, remove func(obj, old T) bool) {
	aroundPrepare(r, func(ctx context.Context, w write[T], latest func()) {
		// A controller's copy of a stored template must equal it, or the controller would create copies forever.
		isCopy := w.isCreate && isFromComponent(ctx) && metav1.GetControllerOfNoCopy(any(w.obj).(metav1.Object)) != nil
		if r.Kind == "ResourceSlice" { // upstream counts dropped fields toward its generation
			latest()
			latest = func() {}
		}
		removed := !isCopy && remove(w.obj, w.old)
		if latest(); removed && !w.isCreate && isFromComponent(ctx) {
			skipEmptyUpdate(any(w.obj).(metav1.Object), any(w.old).(metav1.Object))
		}
	})
}

// skipEmptyUpdate undoes an update that changes only managed fields. Storing it would wake the component that sent it,
// which would find its field missing and write again.
func skipEmptyUpdate(obj, old metav1.Object) {
	kind, managed := obj.(runtime.Object).GetObjectKind(), obj.GetManagedFields()
	defer kind.SetGroupVersionKind(kind.GroupVersionKind())
	kind.SetGroupVersionKind(old.(runtime.Object).GetObjectKind().GroupVersionKind())
	if obj.SetManagedFields(old.GetManagedFields()); !equality.Semantic.DeepEqual(obj, old) {
		obj.SetManagedFields(managed)
	}
}

// rejecting returns a rule that adds a check of objects. A stored object that fails it can still be updated.
func rejecting[T runtime.Object](check func(T) field.ErrorList) rule {
	return func(r *resource.Resource) {
		aroundCheck(r, func(w write[T], latest validator[T]) field.ErrorList {
			if !w.isCreate && len(check(w.old)) > 0 {
				return latest(w)
			}
			return append(latest(w), check(w.obj)...)
		})
	}
}

// rejectingUpdate returns a rule that adds a check of otherwise valid updates through one endpoint.
func rejectingUpdate[T runtime.Object](subresource string, check func(obj, old T) field.ErrorList) rule {
	return func(r *resource.Resource) {
		aroundCheck(r, func(w write[T], latest validator[T]) field.ErrorList {
			if errs := latest(w); len(errs) > 0 || w.isCreate || w.subresource != subresource {
				return errs
			}
			return check(w.obj, w.old)
		})
	}
}

// accepting returns a rule that ignores the validation errors whose field matches a regular expression, and whose
// detail contains the given text.
func accepting[T runtime.Object](path, detail string) rule {
	return func(r *resource.Resource) {
		fields := regexp.MustCompile(path)
		aroundCheck(r, func(w write[T], latest validator[T]) field.ErrorList {
			return slices.DeleteFunc(latest(w), func(e *field.Error) bool { return fields.MatchString(e.Field) && strings.Contains(e.Detail, detail) })
		})
	}
}

// notWarning returns a rule that omits the warnings that contain text.
func notWarning[T runtime.Object](text string) rule {
	matches := func(warning string) bool { return strings.Contains(warning, text) }
	return func(r *resource.Resource) {
		if create := r.Warn; is[T](r) {
			r.Warn = func(ctx context.Context, obj runtime.Object) []string {
				return slices.DeleteFunc(create(ctx, obj), matches)
			}
		}
		if update := r.WarnUpdate; is[T](r) && update != nil {
			r.WarnUpdate = func(ctx context.Context, obj, old runtime.Object) []string {
				return slices.DeleteFunc(update(ctx, obj, old), matches)
			}
		}
	}
}

func both(a, b rule) rule {
	return func(r *resource.Resource) {
		a(r)
		b(r)
	}
}
