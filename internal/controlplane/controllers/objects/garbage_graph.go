package objects

import (
	"maps"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// phase is the state of an object with regard to garbage collection.
//
//	alive ──deleted──▶ leaving            (background, or with other finalizers)
//	      ──deleted──▶ orphaning ──────▶ leaving
//	      ──deleted──▶ emptying ───────▶ leaving
type phase int

const (
	alive phase = iota
	leaving
	orphaning // orphan deletion: waiting for dependents to lose their owner reference
	emptying  // foreground deletion: waiting for blocking dependents to be deleted
)

func phaseOf(o metav1.Object) phase {
	switch {
	case o.GetDeletionTimestamp() == nil:
		return alive
	case slices.Contains(o.GetFinalizers(), metav1.FinalizerOrphanDependents):
		return orphaning
	case slices.Contains(o.GetFinalizers(), metav1.FinalizerDeleteDependents):
		return emptying
	}
	return leaving
}

// identity holds the kind, name and UID of an object.
type identity struct {
	kind      schema.GroupVersionKind
	namespace string
	name      string
	uid       types.UID
}

// isOwner reports whether an owner reference in a namespace refers to this object. The API version is irrelevant:
// it is the same object in all versions.
func (id identity) isOwner(ref metav1.OwnerReference, namespace string) bool {
	gk := schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind).GroupKind()
	return ref.UID == id.uid && ref.Name == id.name && gk == id.kind.GroupKind() && (id.namespace == "" || id.namespace == namespace)
}

type object struct {
	identity
	owners []metav1.OwnerReference
	phase  phase
}

// blocks reports whether the object blocks the foreground deletion of an owner.
func (o *object) blocks(owner types.UID) bool { return blocks(o.owners, owner) }

func blocks(refs []metav1.OwnerReference, owner types.UID) bool {
	return slices.ContainsFunc(refs, func(r metav1.OwnerReference) bool { return r.UID == owner && isBlocking(r) })
}

func isBlocking(ref metav1.OwnerReference) bool {
	return ref.BlockOwnerDeletion != nil && *ref.BlockOwnerDeletion
}

// graph is the ownership graph of all known objects. Methods that modify it return the UIDs of the objects to recheck.
type graph struct {
	mu         sync.Mutex
	objects    map[types.UID]*object
	dependents map[types.UID]map[types.UID]struct{} // by owner, including owners that are not in the graph
}

func newGraph() *graph {
	return &graph{objects: map[types.UID]*object{}, dependents: map[types.UID]map[types.UID]struct{}{}}
}

func (g *graph) isDependent(uid, owner types.UID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, is := g.dependents[owner][uid]
	return is
}

// observe stores an object that is new or has changed.
func (g *graph) observe(now object) (look []types.UID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	before := g.objects[now.uid]
	g.objects[now.uid] = &now
	g.link(before, &now)
	if before != nil {
		look = append(look, g.unblocked(before, &now)...)
	}
	if now.phase != alive && (before == nil || before.phase != now.phase) {
		look = append(look, now.uid)
		if now.phase == emptying {
			look = append(look, g.dependentsOf(now.uid)...)
		}
	}
	if before == nil {
		look = append(look, g.misled(&now)...)
	}
	// A new dependent of an owner in foreground deletion waits until that owner is checked again.
	if now.phase == alive && g.hasMissingOwner(&now) {
		look = append(look, now.uid)
	}
	return look
}

func (g *graph) link(before, now *object) {
	if before != nil {
		for _, ref := range before.owners {
			g.unlink(ref.UID, now.uid)
		}
	}
	for _, ref := range now.owners {
		of := g.dependents[ref.UID]
		if of == nil {
			of = map[types.UID]struct{}{}
			g.dependents[ref.UID] = of
		}
		of[now.uid] = struct{}{}
	}
}

func (g *graph) unlink(owner, dependent types.UID) {
	delete(g.dependents[owner], dependent)
	if len(g.dependents[owner]) == 0 {
		delete(g.dependents, owner)
	}
}

// unblocked returns the owners in foreground deletion that an object no longer blocks after an update or deletion.
func (g *graph) unblocked(before, now *object) (owners []types.UID) {
	blocked := map[types.UID]bool{}
	if now != nil {
		for _, ref := range now.owners {
			blocked[ref.UID] = blocked[ref.UID] || isBlocking(ref)
		}
	}
	for _, ref := range before.owners {
		if owner := g.objects[ref.UID]; owner != nil && owner.phase == emptying && isBlocking(ref) && !blocked[ref.UID] {
			owners = append(owners, ref.UID)
		}
	}
	return owners
}

// misled returns the dependents whose owner reference has the UID of a newly added object but the wrong
// name, kind or namespace.
func (g *graph) misled(owner *object) (look []types.UID) {
	for uid := range g.dependents[owner.uid] {
		d := g.objects[uid]
		if slices.ContainsFunc(d.owners, func(r metav1.OwnerReference) bool { return r.UID == owner.uid && !owner.isOwner(r, d.namespace) }) {
			look = append(look, uid)
		}
	}
	return look
}

// hasMissingOwner reports whether an owner of the object is not in the graph. The caller holds g.mu.
func (g *graph) hasMissingOwner(o *object) bool {
	return slices.ContainsFunc(o.owners, func(r metav1.OwnerReference) bool {
		owner := g.objects[r.UID]
		return owner == nil || !owner.isOwner(r, o.namespace)
	})
}

// isUnverified reports whether an owner of the object is missing or in foreground deletion.
func (g *graph) isUnverified(o object) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.hasMissingOwner(&o) || slices.ContainsFunc(o.owners, func(r metav1.OwnerReference) bool { return g.objects[r.UID].phase == emptying })
}

// deleted removes an object from the graph. wasOwner reports whether the object had dependents.
func (g *graph) deleted(uid types.UID) (look []types.UID, wasOwner bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	o := g.objects[uid]
	if o == nil {
		return nil, false
	}
	delete(g.objects, uid)
	for _, ref := range o.owners {
		g.unlink(ref.UID, uid)
	}
	dependents := g.dependentsOf(uid)
	return append(g.unblocked(o, nil), dependents...), len(dependents) > 0
}

func (g *graph) dependentsOf(uid types.UID) []types.UID {
	return slices.Collect(maps.Keys(g.dependents[uid]))
}

// graphView is a snapshot of one object and its dependents.
type graphView struct {
	object     object
	dependents []object
}

func (g *graph) view(uid types.UID) (graphView, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	o := g.objects[uid]
	if o == nil {
		return graphView{}, false
	}
	v := graphView{object: *o}
	for d := range g.dependents[uid] {
		if dependent := g.objects[d]; dependent != nil {
			v.dependents = append(v.dependents, *dependent)
		}
	}
	return v, true
}

// ownerInGraph returns the phase of the owner that a reference refers to.
func (g *graph) ownerInGraph(ref metav1.OwnerReference, namespace string) (p phase, known bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	o := g.objects[ref.UID]
	if o == nil || !o.isOwner(ref, namespace) {
		return 0, false
	}
	return o.phase, true
}

// ofKind returns all objects of a kind, in whichever version they were observed.
func (g *graph) ofKind(kind schema.GroupKind) (uids []types.UID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for uid, o := range g.objects {
		if o.kind.GroupKind() == kind {
			uids = append(uids, uid)
		}
	}
	return uids
}

// namespaceOf returns an object's namespace, or "" if the object is cluster-scoped or unknown.
func (g *graph) namespaceOf(uid types.UID) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if o := g.objects[uid]; o != nil {
		return o.namespace
	}
	return ""
}
