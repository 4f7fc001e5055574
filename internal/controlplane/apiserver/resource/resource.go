// Package resource describes an API resource as a value. The package of an API group (core,
// apps, batch …) returns a list of these; the server creates storage, routes and discovery
// from them. Every function in a Resource is pure: it may change only the object that it is
// passed, and uses no clock, client or global variable.
package resource

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// Resource describes one kind of the API. The external type of k8s.io/api is the type
// of clients, of the handlers (the hub) and of storage.
type Resource struct {
	GroupVersion schema.GroupVersion
	Name         string // plural, lower case: "pods"
	Singular     string // "pod"
	Kind         string // "Pod"
	ShortNames   []string
	Categories   []string // "all"
	Namespaced   bool

	New     func() runtime.Object
	NewList func() runtime.Object

	// Default sets the defaults of unset fields. It is called for every object that is
	// decoded, from a client or from etcd, so it must be idempotent.
	Default func(obj runtime.Object)

	// Generation has the server maintain metadata.generation: 1 at creation, incremented when
	// what SpecOf returns has changed. With a nil SpecOf that is everything but metadata and status.
	Generation bool
	SpecOf     func(obj runtime.Object) any

	Update                                                                  // rules for updating the resource itself; the functions for creation follow
	Prepare   func(ctx context.Context, obj runtime.Object)                 // before creation: sets what clients don't control
	Check     func(ctx context.Context, obj runtime.Object) field.ErrorList // at creation; returns all errors
	Warn      func(ctx context.Context, obj runtime.Object) []string        // at creation; nil: no warnings
	CheckName func(name string, prefix bool) []string                       // rule for metadata.name; nil: DNS subdomain

	// StatusAtCreation keeps the status that a new object comes with, as node agents send it.
	// Otherwise it is cleared.
	StatusAtCreation bool

	// Delete returns the grace period of a deletion in seconds. ok is false if the object is deleted immediately, as it
	// always is when Delete is nil. asked is nil if the client specified none.
	Delete func(obj runtime.Object, asked *int64) (grace int64, ok bool)

	// OrphanByDefault keeps the dependents of an object that is deleted without a
	// propagation policy. Otherwise the garbage collector deletes them.
	OrphanByDefault bool
	// OrphanWarning is sent to clients that delete an object without a propagation policy; "": no warning.
	OrphanWarning string

	// Subresources has the subresources that only update the object with other rules, by name:
	// "status", "ephemeralcontainers", "resize", "approval", "finalize" …
	Subresources map[string]Update

	// Fields returns the fields that field selectors support besides metadata.name and
	// metadata.namespace. Every supported field must be present, also with an empty value.
	Fields func(obj runtime.Object) fields.Set
	// StoredField translates a field of Fields to its name in the hub version, for kinds with
	// two Go types; nil: the names are the same.
	StoredField func(name string) string
	// IndexField names the field of Fields by which the watch cache is indexed
	// ("spec.nodeName" of pods); "" for none.
	IndexField string

	// Columns and Row are the table that kubectl get prints. A nil Row prints name and age.
	Columns []metav1.TableColumnDefinition
	Row     func(obj runtime.Object, now metav1.Time) []any
	// RowConditions returns the conditions of a row ("Completed" for pods); nil: none.
	RowConditions func(obj runtime.Object) []metav1.TableRowCondition
	// FinishList changes the rows of a list that depend on one another; nil: none do.
	FinishList func(rows []metav1.TableRow)
}

// Update holds the rules for updates through one endpoint: the resource or a subresource.
type Update struct {
	PrepareUpdate func(ctx context.Context, obj, old runtime.Object)
	CheckUpdate   func(ctx context.Context, obj, old runtime.Object) field.ErrorList
	WarnUpdate    func(ctx context.Context, obj, old runtime.Object) []string
	// Reset lists the field paths that this endpoint never changes: "status" for the resource itself, "spec" and
	// "metadata" for its status. Managed fields omit them.
	Reset [][]string
	// Unconditional allows updates without a resourceVersion.
	Unconditional bool
	// CreateOnUpdate allows PUT to create the object.
	CreateOnUpdate bool
}
