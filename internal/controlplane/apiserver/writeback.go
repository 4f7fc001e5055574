package apiserver

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	genericserver "k8s.io/apiserver/pkg/server"
	"k8s.io/apiserver/pkg/storage/value/encrypt/identity"
	"k8s.io/client-go/dynamic"

	"github.com/proa-project/proa/internal/controlplane/apiserver/registry"
	"github.com/proa-project/proa/internal/controlplane/apiserver/writeback"
	"github.com/proa-project/proa/internal/kube/etcdrecord"
	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
)

// Storage returns the way in which a restore reads and writes objects. It bypasses authorization and admission.
func (s *Server) Storage() restoring.Storage { return s.writeBack }

func (s *Server) newWriteBack(c *genericserver.Config) *writeback.Writer {
	return &writeback.Writer{
		Etcd: s.config.Etcd, Locate: s.locate, Prepare: s.prepareRestored, AwaitCached: s.awaitCached,
		Written: func(ctx context.Context, backup string, at writeback.Location, object, old stored.Object) {
			auditRestored(c, backup, at.Resource, object, old != nil)
			if replaced, ok := old.(*corev1.Service); ok {
				s.repairer.Services.ReleaseReplaced(ctx, object.(*corev1.Service), replaced)
			}
		},
	}
}

func (s *Server) locate(kind schema.GroupVersionKind) (at writeback.Location, _ error) {
	if store := s.storeOf(kind.GroupKind()); store != nil && s.scheme.Recognizes(kind) {
		r := store.Resource()
		at.Resource = r.GroupVersion.WithResource(r.Name)
		at.Dir = etcdrecord.APIPrefix + store.KeyRootFunc(requestContext(context.Background(), ""))
		at.Namespaced = r.Namespaced
	} else {
		crd, err := s.definitionOf(kind)
		if err != nil {
			return at, err
		}
		at.Resource = kind.GroupVersion().WithResource(crd.Spec.Names.Plural)
		at.Dir = etcdrecord.APIPrefix + "/" + customKey(at.Resource.GroupResource())
		at.Namespaced = crd.Spec.Scope == apiextensionsv1.NamespaceScoped
	}

	at.Transformer = identity.NewEncryptCheckTransformer()
	if s.backend.Transformer != nil {
		at.Transformer = s.backend.Transformer(at.Resource.GroupResource())
	}
	return at, nil
}

func (s *Server) storeOf(kind schema.GroupKind) *registry.Store {
	for _, store := range s.stores {
		if r := store.Resource(); r.GroupVersion.Group == kind.Group && r.Kind == kind.Kind {
			return store
		}
	}
	return nil
}

// definitionOf returns the CRD that can read a stored version. One object in any other would fail all lists of its resource.
func (s *Server) definitionOf(kind schema.GroupVersionKind) (*apiextensionsv1.CustomResourceDefinition, error) {
	all, _ := s.crds.Informers.Apiextensions().V1().CustomResourceDefinitions().Lister().List(labels.Everything()) // a lister cannot fail
	for _, crd := range all {
		isVersion := func(v apiextensionsv1.CustomResourceDefinitionVersion) bool { return v.Name == kind.Version }
		switch {
		case crd.Spec.Group != kind.Group || crd.Status.AcceptedNames.Kind != kind.Kind:
		case crd.DeletionTimestamp != nil:
			return nil, fmt.Errorf("the CustomResourceDefinition %s is being deleted: install it again", crd.Name)
		case !slices.ContainsFunc(crd.Spec.Versions, isVersion):
			return nil, fmt.Errorf("it is stored as %s: add that version to the CustomResourceDefinition %s", kind.Version, crd.Name)
		default:
			return crd, nil
		}
	}
	if s.scheme.IsGroupRegistered(kind.Group) {
		return nil, fmt.Errorf("the cluster does not serve its kind in %s", kind.GroupVersion())
	}
	return nil, fmt.Errorf("the cluster does not serve its kind in %s: install its CustomResourceDefinition", kind.GroupVersion())
}

// prepareRestored does for restored objects what keeps the cluster consistent when a client creates them.
func (s *Server) prepareRestored(ctx context.Context, objects []stored.Object, report func(stored.Object, string)) error {
	keys := stored.Keys{CA: s.rootCA(), Sign: s.issuer.Legacy, HasSigned: s.issuer.HasSigned}
	var services []*corev1.Service
	isRecorded := map[schema.GroupVersionKind]bool{}
	for _, object := range objects {
		if service, ok := object.(*corev1.Service); ok {
			services = append(services, service)
		}
		if replaced, err := keys.Apply(object); err != nil {
			return err
		} else if replaced != "" {
			report(object, "has a new "+replaced)
		}

		if kind := stored.KindOf(object); stored.IsCustom(object) && !isRecorded[kind] {
			isRecorded[kind] = true
			if err := s.recordStoredVersion(ctx, kind); err != nil {
				return fmt.Errorf("%s: %w", stored.Title(object), err)
			}
		}
	}

	return registry.Reclaim{
		ServiceAllocator: s.repairer.Services, IsOwn: s.isAllocatedTo,
		Report: func(service *corev1.Service, change string) { report(service, change) },
	}.Allocate(ctx, services)
}

// recordStoredVersion keeps a version from being removed from its CRD until its objects have been migrated again.
func (s *Server) recordStoredVersion(ctx context.Context, kind schema.GroupVersionKind) error {
	crd, err := s.definitionOf(kind)
	if err != nil || slices.Contains(crd.Status.StoredVersions, kind.Version) {
		return err
	}
	client, err := dynamic.NewForConfig(s.LoopbackConfig())
	if err != nil {
		return err
	}

	versions := append(slices.Clone(crd.Status.StoredVersions), kind.Version)
	patch, _ := json.Marshal(map[string]any{"status": map[string]any{"storedVersions": versions}}) // it has only strings
	definitions := client.Resource(apiextensionsv1.SchemeGroupVersion.WithResource("customresourcedefinitions"))
	_, err = definitions.Patch(ctx, crd.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	return err
}

func (s *Server) awaitCached(ctx context.Context, at writeback.Location, revision int64) error {
	store := s.stores[at.Resource.GroupResource().String()]
	if store == nil || !s.informers.WaitForCacheSyncWithContext(ctx).Synced[reflect.TypeOf(store.New())] {
		return nil
	}
	cache := s.informer(at.Resource).GetIndexer()
	return poll(ctx, func() bool {
		order, err := resourceversion.CompareResourceVersion(cache.LastStoreSyncResourceVersion(), strconv.FormatInt(revision, 10))
		return err == nil && order >= 0
	})
}
