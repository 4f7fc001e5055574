package meta

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// The adapters below turn functions of a concrete type into the functions of a Resource.
// They panic on objects of another type, which the server never passes.

// Default adapts a typed function for use as Resource.Default.
func Default[T runtime.Object](f func(T)) func(runtime.Object) {
	return func(obj runtime.Object) { f(obj.(T)) }
}

// Prepare adapts a typed function for use as Resource.Prepare.
func Prepare[T runtime.Object](f func(T)) func(context.Context, runtime.Object) {
	return func(_ context.Context, obj runtime.Object) { f(obj.(T)) }
}

// Check adapts a typed function for use as Resource.Check.
func Check[T runtime.Object](f func(T) field.ErrorList) func(context.Context, runtime.Object) field.ErrorList {
	return func(_ context.Context, obj runtime.Object) field.ErrorList { return f(obj.(T)) }
}

// Warn adapts a typed function for use as Resource.Warn.
func Warn[T runtime.Object](f func(T) []string) func(context.Context, runtime.Object) []string {
	return func(_ context.Context, obj runtime.Object) []string { return f(obj.(T)) }
}

// PrepareUpdate adapts a typed function for use as Update.PrepareUpdate.
func PrepareUpdate[T runtime.Object](f func(obj, old T)) func(_ context.Context, obj, old runtime.Object) {
	return func(_ context.Context, obj, old runtime.Object) { f(obj.(T), old.(T)) }
}

// CheckUpdate adapts a typed function for use as Update.CheckUpdate.
func CheckUpdate[T runtime.Object](f func(obj, old T) field.ErrorList) func(_ context.Context, obj, old runtime.Object) field.ErrorList {
	return func(_ context.Context, obj, old runtime.Object) field.ErrorList { return f(obj.(T), old.(T)) }
}

// WarnUpdate adapts a typed function for use as Update.WarnUpdate.
func WarnUpdate[T runtime.Object](f func(obj, old T) []string) func(_ context.Context, obj, old runtime.Object) []string {
	return func(_ context.Context, obj, old runtime.Object) []string { return f(obj.(T), old.(T)) }
}

// Fields adapts a function that returns the selectable fields.
func Fields[T runtime.Object](f func(T) fields.Set) func(runtime.Object) fields.Set {
	return func(obj runtime.Object) fields.Set { return f(obj.(T)) }
}

// Spec adapts a function that returns the part of an object whose change increments
// metadata.generation.
func Spec[T runtime.Object](f func(T) any) func(runtime.Object) any {
	return func(obj runtime.Object) any { return f(obj.(T)) }
}

// Row adapts a function that returns the cells of a table row.
func Row[T runtime.Object](f func(obj T, now metav1.Time) []any) func(runtime.Object, metav1.Time) []any {
	return func(obj runtime.Object, now metav1.Time) []any { return f(obj.(T), now) }
}
