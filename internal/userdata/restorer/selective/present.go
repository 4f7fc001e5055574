package selective

import (
	"errors"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/restmapper"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/internal/sys/printable"
)

// This file reads what the deciders need to know of the cluster.

// terminationTimeout exceeds the default grace period of a pod.
const terminationTimeout = 40 * time.Second

// plan compares the items with the namespace, once that has finished deleting them. Its steps are in the order of the items.
func (n *namespaceRestore) plan() (*plan, error) {
	for began, attempt := time.Now(), 0; ; attempt++ {
		p, err := n.planNow()
		object, isTerminating := errors.AsType[terminatingError](err)
		if !isTerminating || time.Since(began) > terminationTimeout {
			return p, err
		}
		if attempt == 0 {
			n.Cluster.Notify.Stagef("Waiting for the deletion of %s", printable.Line(string(object)))
		}
		if !pace.Sleep(n.ctx, time.Second) {
			return nil, n.ctx.Err()
		}
	}
}

func (n *namespaceRestore) planNow() (*plan, error) {
	found, err := n.readStorage()
	if err != nil {
		return nil, err
	}
	now := present{objects: map[objectName]liveObject{}, backup: n.backup}
	for _, value := range found.Objects {
		object, err := stored.Decode(value.Data)
		if err != nil {
			return nil, err
		}
		now.objects[nameOf(object)] = liveObject{object, value.Revision}
	}

	if now.outside, err = n.outsideOwners(n.items); err != nil {
		return nil, err
	}
	return makePlan(n.items, now, n.Overwrite)
}

func (n *namespaceRestore) readStorage() (restoring.Found, error) {
	kinds := sets.New[schema.GroupVersionKind]()
	for _, it := range n.items {
		kinds.Insert(stored.KindOf(it.Object))
	}
	found, err := n.Storage.ReadObjects(n.ctx, restoring.Query{Namespace: n.AsNamespace, Kinds: kinds.UnsortedList()})
	if err != nil {
		return found, fmt.Errorf("read the objects of namespace %s: %w", n.AsNamespace, err)
	}
	return found, nil
}

// outsideOwners returns present.outside. The original's owners must not control a copy.
func (n *namespaceRestore) outsideOwners(items []*item) (map[objectName]types.UID, error) {
	inside := sets.New[types.UID]()
	for _, it := range items {
		inside.Insert(it.GetUID())
	}

	mapper := restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(n.Cluster.API.Discovery()))
	outside := map[objectName]types.UID{}
	for _, it := range items {
		for _, ref := range it.GetOwnerReferences() {
			name := ownerName(ref)
			if _, isKnown := outside[name]; isKnown || inside.Has(ref.UID) {
				continue
			}

			switch mapping, err := mapper.RESTMapping(name.kind); {
			case meta.IsNoMatchError(err):
				outside[name] = ""
			case err != nil:
				return nil, err
			case mapping.Scope.Name() == meta.RESTScopeNameNamespace:
			case n.isCopy():
				outside[name] = ""
			default:
				if outside[name], err = n.uidOf(mapping.Resource, ref.Name); err != nil {
					return nil, fmt.Errorf("the owner of %s: %w", stored.Title(it.Object), err)
				}
			}
		}
	}
	return outside, nil
}

// uidOf returns "" for an object that is gone, or is being deleted.
func (n *namespaceRestore) uidOf(resource schema.GroupVersionResource, name string) (types.UID, error) {
	switch owner, err := n.Objects.Resource(resource).Get(n.ctx, name, metav1.GetOptions{}); {
	case apierrors.IsNotFound(err):
		return "", nil
	case err != nil || owner.GetDeletionTimestamp() != nil:
		return "", err
	default:
		return owner.GetUID(), nil
	}
}

func (n *namespaceRestore) surroundings(p *plan) (surroundings, error) {
	c := surroundings{
		nodes: n.nodes, savedTaints: n.savedTaints, balanced: map[string][]*v1.Service{}, revokesTokens: !n.isNew || n.isCopy(), now: time.Now(),
		misfit: func(request control.FitRequest) string {
			fit, _ := n.Cluster.Fit(n.ctx, request) // without a scheduler, the node decides
			return fit.Pod
		},
	}
	volumes, err := n.listVolumes()
	if err != nil {
		return c, err
	}
	c.volumes = volumes.byName

	services, err := connect.ListAll(n.ctx, n.Cluster.API.CoreV1().Services(metav1.NamespaceAll).List)
	if err != nil {
		return c, err
	}
	for i := range services.Items {
		service := &services.Items[i]
		for _, in := range service.Status.LoadBalancer.Ingress {
			if in.IP != "" && p.byUID[service.UID] == nil {
				c.balanced[in.IP] = append(c.balanced[in.IP], service)
			}
		}
	}
	return c, nil
}
