package registry

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/registry/generic"
	genericregistry "k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/warning"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"

	"github.com/proa-project/proa/internal/controlplane/apiserver/resource"
)

// Store serves every verb of a resource.
type Store struct {
	*genericregistry.Store
	r resource.Resource
}

var (
	_ rest.StandardStorage    = (*Store)(nil)
	_ rest.ShortNamesProvider = (*Store)(nil)
	_ rest.CategoriesProvider = (*Store)(nil)
)

func (s *Store) ShortNames() []string { return s.r.ShortNames }
func (s *Store) Categories() []string { return s.r.Categories }

// Delete deletes an object.
func (s *Store) Delete(ctx context.Context, name string, check rest.ValidateObjectFunc, o *metav1.DeleteOptions) (runtime.Object, bool, error) {
	s.warnOfOrphans(ctx, o)
	return s.Store.Delete(ctx, name, withAskedGrace(check, o), o)
}

// DeleteCollection deletes the objects that a list would return.
func (s *Store) DeleteCollection(ctx context.Context, check rest.ValidateObjectFunc, o *metav1.DeleteOptions, list *internalversion.ListOptions) (runtime.Object, error) {
	s.warnOfOrphans(ctx, o)
	return s.Store.DeleteCollection(ctx, check, o, list)
}

// warnOfOrphans warns clients that delete without specifying a propagation policy.
func (s *Store) warnOfOrphans(ctx context.Context, o *metav1.DeleteOptions) {
	if s.r.OrphanWarning == "" || o == nil || o.PropagationPolicy != nil || o.OrphanDependents != nil {
		return
	}
	warning.AddWarning(ctx, "", s.r.OrphanWarning)
}

// withAskedGrace wraps the validation callback so that each deletion attempt restores the grace period that the client
// requested. An earlier attempt may have overwritten it. For example, the first attempt sets it to 0 if a stale cached
// pod appears to be unscheduled.
func withAskedGrace(check rest.ValidateObjectFunc, o *metav1.DeleteOptions) rest.ValidateObjectFunc {
	if o == nil {
		return check
	}
	asked := o.GracePeriodSeconds
	return func(ctx context.Context, obj runtime.Object) error {
		o.GracePeriodSeconds = asked
		return check(ctx, obj)
	}
}

// Resource returns the description that the store was created from.
func (s *Store) Resource() resource.Resource { return s.r }

// etcdKeys holds the etcd keys of resources that are not stored under their plural name. The keys match upstream's.
var etcdKeys = map[schema.GroupResource]string{
	{Resource: "nodes"}:                                 "minions",
	{Resource: "services"}:                              "services/specs",
	{Resource: "endpoints"}:                             "services/endpoints",
	{Group: "networking.k8s.io", Resource: "ingresses"}: "ingress",
}

// returnDeletedObject lists the resources whose DELETE response is the deleted object. All others return a Status.
var returnDeletedObject = map[schema.GroupResource]bool{
	{Resource: "namespaces"}:                                       true,
	{Resource: "persistentvolumeclaims"}:                           true,
	{Resource: "persistentvolumes"}:                                true,
	{Resource: "pods"}:                                             true,
	{Resource: "podtemplates"}:                                     true,
	{Resource: "resourcequotas"}:                                   true,
	{Resource: "serviceaccounts"}:                                  true,
	{Resource: "services"}:                                         true,
	{Group: "resource.k8s.io", Resource: "deviceclasses"}:          true,
	{Group: "resource.k8s.io", Resource: "resourceclaims"}:         true,
	{Group: "resource.k8s.io", Resource: "resourceclaimtemplates"}: true,
	{Group: "resource.k8s.io", Resource: "resourceslices"}:         true,
	{Group: "storage.k8s.io", Resource: "csidrivers"}:              true,
	{Group: "storage.k8s.io", Resource: "csinodes"}:                true,
	{Group: "storage.k8s.io", Resource: "storageclasses"}:          true,
	{Group: "storage.k8s.io", Resource: "volumeattachments"}:       true,
	{Group: "storage.k8s.io", Resource: "volumeattributesclasses"}: true,
}

// NewStore creates the storage of r.
func NewStore(b *Backend, s *Scheme, r resource.Resource) (*Store, error) {
	gr := r.GroupVersion.WithResource(r.Name).GroupResource()
	key, ok := etcdKeys[gr]
	if !ok {
		key = r.Name
	}
	codec, encode := s.StorageCodec(r.GroupVersion)
	main := newStrategy(s, r)
	store := &genericregistry.Store{
		NewFunc:                   r.New,
		NewListFunc:               r.NewList,
		DefaultQualifiedResource:  gr,
		SingularQualifiedResource: schema.GroupResource{Group: gr.Group, Resource: r.Singular},
		CreateStrategy:            main,
		UpdateStrategy:            main,
		DeleteStrategy:            main,
		ResetFieldsStrategy:       main,
		TableConvertor:            newTable(r),
		ReturnDeletedObject:       returnDeletedObject[gr],
	}
	if r.Delete != nil {
		store.DeleteStrategy = graceful{main}
	}
	if r.Kind == "Event" {
		store.TTLFunc = func(runtime.Object, uint64, bool) (uint64, error) { return eventTTLSeconds, nil }
	}
	options := &generic.StoreOptions{
		RESTOptions: b.Options(gr, key, codec, encode, !withoutCache[gr]),
		AttrFunc:    attributes(r),
	}
	addIndex(r, store, options)
	if err := store.CompleteWithOptions(options); err != nil {
		return nil, fmt.Errorf("storage of %s: %w", gr, err)
	}
	return &Store{store, r}, nil
}

const eventTTLSeconds = 3600

// attributes returns the labels and fields of an object that selectors can match.
func attributes(r resource.Resource) storage.AttrFunc {
	return func(obj runtime.Object) (labels.Set, fields.Set, error) {
		m := accessor(obj)
		set := fields.Set{}
		if r.Fields != nil {
			set = r.Fields(obj)
		}
		set["metadata.name"] = m.GetName()
		if r.Namespaced {
			set["metadata.namespace"] = m.GetNamespace()
		}
		return labels.Set(m.GetLabels()), set, nil
	}
}

// addIndex indexes the watch cache by r.IndexField, so that lists and watches that
// select by this field visit matching objects only.
func addIndex(r resource.Resource, store *genericregistry.Store, o *generic.StoreOptions) {
	if r.IndexField == "" {
		return
	}
	value := func(obj runtime.Object) string { return r.Fields(obj)[r.IndexField] }
	o.TriggerFunc = storage.IndexerFuncs{r.IndexField: value}
	o.Indexers = &cache.Indexers{storage.FieldIndex(r.IndexField): func(obj any) ([]string, error) {
		return []string{value(obj.(runtime.Object))}, nil
	}}

	// The cache uses an index only for requests whose predicate names it.
	indexed := []string{r.IndexField}
	store.PredicateFunc = func(label labels.Selector, field fields.Selector) storage.SelectionPredicate {
		return storage.SelectionPredicate{Label: label, Field: field, GetAttrs: o.AttrFunc, IndexFields: indexed}
	}
}

// Subresource updates the objects of a Store with the rules of a subresource.
type Subresource struct {
	store *genericregistry.Store
	reset rest.ResetFieldsStrategy
}

var (
	_ rest.Patcher             = (*Subresource)(nil)
	_ rest.ResetFieldsStrategy = (*Subresource)(nil)
	_ rest.TableConvertor      = (*Subresource)(nil)
)

// Subresource returns the storage for the named entry of Resource.Subresources.
func (s *Store) Subresource(name string) *Subresource {
	strategy := s.CreateStrategy.(strategy).sub(name)
	store := *s.Store
	store.UpdateStrategy, store.ResetFieldsStrategy = strategy, strategy
	return &Subresource{&store, strategy}
}

// Standard returns a storage that supports every verb and applies the subresource's rules to updates.
func (s *Subresource) Standard() rest.StandardStorage { return &Store{Store: s.store} }

func (s *Subresource) New() runtime.Object { return s.store.New() }
func (s *Subresource) Destroy()            {} // the parent Store owns the storage

func (s *Subresource) Get(ctx context.Context, name string, o *metav1.GetOptions) (runtime.Object, error) {
	return s.store.Get(ctx, name, o)
}

// Update updates the parent object. It never creates a missing object.
func (s *Subresource) Update(ctx context.Context, name string, info rest.UpdatedObjectInfo, create rest.ValidateObjectFunc,
	update rest.ValidateObjectUpdateFunc, _ bool, o *metav1.UpdateOptions) (runtime.Object, bool, error) {
	return s.store.Update(ctx, name, info, create, update, false, o)
}

func (s *Subresource) GetResetFields() map[fieldpath.APIVersion]*fieldpath.Set {
	return s.reset.GetResetFields()
}

func (s *Subresource) ConvertToTable(ctx context.Context, obj, options runtime.Object) (*metav1.Table, error) {
	return s.store.ConvertToTable(ctx, obj, options)
}
