package selective

import (
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
)

// This file decides which objects are written, given those that the namespace has. It is pure.

// liveObject is an object that the namespace has now.
type liveObject struct {
	stored.Object
	revision int64
}

// present is what the cluster has now.
type present struct {
	objects map[objectName]liveObject
	// outside has the UID of each owner that is in no namespace, or "" if the restored objects cannot have that owner.
	outside map[objectName]types.UID
	backup  string // the time of the one that is being restored
}

// action is what becomes of an item.
type action int

const (
	omit action = iota + 1
	keep
	create
	replace
)

// step is an item with its action. Its object is a copy.
type step struct {
	item
	action action
	live   liveObject // the zero value if there is none
	// isNewer is set if the live object has another UID than the saved one.
	isNewer bool
}

func (s *step) isWritten() bool { return s.action == create || s.action == replace }

// plan has a step for each item.
type plan struct {
	present
	overwrite bool
	steps     []*step
	byUID     map[types.UID]*step
	byName    map[objectName]*step
}

// terminatingError names an object that is in the way until its deletion has ended.
type terminatingError string

func (e terminatingError) Error() string {
	return string(e) + " is being deleted: repeat the command when it is gone"
}

// makePlan fails if an object cannot be restored yet.
func makePlan(items []*item, now present, overwrite bool) (*plan, error) {
	// An object that was created again has taken the name. Its dependents would be deleted if it lost its UID.
	newer := map[types.UID]types.UID{}
	for _, it := range items {
		if live, exists := now.objects[nameOf(it.Object)]; exists && live.GetUID() != it.GetUID() {
			newer[it.GetUID()] = live.GetUID()
		}
	}

	p := &plan{present: now, overwrite: overwrite, byUID: map[types.UID]*step{}, byName: map[objectName]*step{}}
	for _, it := range items {
		object, isChanged, err := replaceUIDs(it.Object, newer)
		if err != nil {
			return nil, err
		}
		s := &step{item: *it, live: now.objects[nameOf(it.Object)]}
		s.Object = object
		s.SetName(it.GetName())
		s.changes = slices.Clone(it.changes)
		if isChanged && !s.isOmitted {
			s.note(refersToNewer)
		}
		if s.isNewer = newer[it.GetUID()] != ""; s.isNewer {
			s.volume = nil // it is for the saved claim
		}
		p.steps = append(p.steps, s)
		p.byUID[s.GetUID()] = s
		p.byName[nameOf(s.Object)] = s
	}

	for _, s := range p.steps {
		p.decide(s)
		isTerminating := s.live.Object != nil && s.live.GetDeletionTimestamp() != nil && s.GetDeletionTimestamp() == nil
		if isTerminating && !s.isOmitted && !p.isLeftToController(s) {
			return nil, terminatingError(stored.Title(s.Object))
		}
		if s.action == replace && deletesClaims(s) {
			return nil, fmt.Errorf("%s had fewer replicas, and would delete the claims of the others: save their data, and scale it down first",
				stored.Title(s.Object))
		}
	}
	for _, s := range p.steps {
		if s.isWritten() {
			p.relink(s)
		}
	}
	return p, nil
}

// decide sets the action of a step, and first those of its controllers.
func (p *plan) decide(s *step) {
	if s.action != 0 {
		return
	}
	s.action = omit // which ends a cycle of owners

	switch exists := s.live.Object != nil; {
	case s.isOmitted:
	case p.isLeftToController(s) && !exists:
		s.omit(isLeftToOwner)
	case !exists:
		s.action = create
	case p.isLeftToController(s) || !isReplaceable(s) || isSame(s):
		s.action = keep
		s.changes = nil
		if s.isNewer {
			s.note(isKeptAsAnother)
		}
	case p.overwrite || isBlankAccount(s.live.Object):
		s.action = replace
		takeOver(s)
	default:
		s.action = keep
		s.changes = []string{isKeptAsItIs}
	}
}

func (p *plan) controllerOf(s *step) *step {
	ref := metav1.GetControllerOf(s)
	if ref == nil || p.byUID[ref.UID] == nil {
		return nil
	}
	p.decide(p.byUID[ref.UID])
	return p.byUID[ref.UID]
}

// isLeftToController reports whether an object is a controller's work, and that controller is not coming back with it. One that
// has outlived the backup has replaced the object, or has deleted it because its work was done.
func (p *plan) isLeftToController(s *step) bool {
	controller := p.controllerOf(s)
	if controller == nil || controller.action == create {
		return false
	}
	if _, isPod := controller.Object.(*v1.Pod); isPod {
		return !isGated(controller.live.Object)
	}

	switch s.Object.(type) {
	case *v1.Pod, *batchv1.Job, *appsv1.ReplicaSet, *discoveryv1.EndpointSlice:
		return true
	case *appsv1.ControllerRevision: // a StatefulSet's status names them
		return controller.action != replace
	}
	return false
}

func isGated(live stored.Object) bool {
	pod, ok := live.(*v1.Pod)
	return ok && slices.Contains(pod.Spec.SchedulingGates, v1.PodSchedulingGate{Name: restoring.Gate})
}

// isReplaceable is false for an object that stands for a process, a binding or a credential of the present.
func isReplaceable(s *step) bool {
	switch o := s.live.Object.(type) {
	case *v1.Pod, *batchv1.Job, *v1.PersistentVolumeClaim, *resourcev1.ResourceClaim, *coordinationv1.Lease, *v1.Event,
		*certificatesv1.PodCertificateRequest:
		return false
	case *v1.Endpoints:
		return o.Labels["endpoints.kubernetes.io/managed-by"] == ""
	case *v1.ConfigMap:
		return o.Name != stored.RootCAName
	case *v1.Secret:
		if o.Type == v1.SecretTypeServiceAccountToken {
			return false
		}
	}
	return s.GetDeletionTimestamp() == nil
}

// deletesClaims reports whether a replacement would make a StatefulSet delete claims, whose data the backup lacks.
func deletesClaims(s *step) bool {
	saved, ok := s.Object.(*appsv1.StatefulSet)
	if !ok {
		return false
	}
	ordinals := func(set *appsv1.StatefulSet) (first, end int32) {
		first = ptr.Deref(set.Spec.Ordinals, appsv1.StatefulSetOrdinals{}).Start
		return first, first + ptr.Deref(set.Spec.Replicas, 1)
	}

	first, end := ordinals(saved)
	liveFirst, liveEnd := ordinals(s.live.Object.(*appsv1.StatefulSet))
	removesReplicas := liveFirst < liveEnd && (liveFirst < first || liveEnd > end)
	policy := saved.Spec.PersistentVolumeClaimRetentionPolicy
	return removesReplicas && policy != nil && policy.WhenScaled == appsv1.DeletePersistentVolumeClaimRetentionPolicyType
}

// isBlankAccount reports whether an object is the default account as a controller has made it for a new namespace.
func isBlankAccount(live stored.Object) bool {
	a, ok := live.(*v1.ServiceAccount)
	return ok && a.Name == "default" && a.AutomountServiceAccountToken == nil &&
		len(a.Labels)+len(a.Annotations)+len(a.Secrets)+len(a.ImagePullSecrets) == 0
}

// isSame compares what users set. The status of a custom resource counts, because its operator may have no other record.
func isSame(s *step) bool {
	content := func(o stored.Object) map[string]any {
		fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(o) // it has been decoded
		fields = maps.Clone(fields)
		delete(fields, "apiVersion")
		delete(fields, "metadata")
		if !stored.IsCustom(o) {
			delete(fields, "status")
		}
		return fields
	}

	// Running pods have a Service's address in their environment.
	if service, ok := s.Object.(*v1.Service); ok {
		live := s.live.Object.(*v1.Service).Spec
		hasAddress := func(spec v1.ServiceSpec) bool {
			return spec.Type != v1.ServiceTypeExternalName && spec.ClusterIP != v1.ClusterIPNone
		}
		if hasAddress(live) && hasAddress(service.Spec) && !slices.Equal(live.ClusterIPs, service.Spec.ClusterIPs) {
			s.note(keepsAddress)
			service.Spec.ClusterIP = live.ClusterIP
			service.Spec.ClusterIPs = live.ClusterIPs
			service.Spec.IPFamilies = live.IPFamilies
			service.Spec.IPFamilyPolicy = live.IPFamilyPolicy
		}
	}
	return maps.Equal(s.GetLabels(), s.live.GetLabels()) && maps.Equal(s.GetAnnotations(), s.live.GetAnnotations()) &&
		equality.Semantic.DeepEqual(content(s.Object), content(s.live.Object))
}

// takeOver gives a replacement what running controllers rely on.
func takeOver(s *step) {
	s.SetCreationTimestamp(s.live.GetCreationTimestamp())
	for _, finalizer := range s.live.GetFinalizers() {
		if !slices.Contains(s.GetFinalizers(), finalizer) {
			s.SetFinalizers(append(s.GetFinalizers(), finalizer))
		}
	}
	if owners := s.live.GetOwnerReferences(); len(owners) > 0 {
		s.SetOwnerReferences(owners)
	}

	// Operators notice a new spec by its generation.
	if generation := s.GetGeneration(); generation > 0 && generation == s.live.GetGeneration() {
		s.SetGeneration(generation + 1)
	}
}

// relink removes the owners that will not exist, because the garbage collector would delete the object. A reference that had
// no owner in the backup stays, and so its deletion continues.
func (p *plan) relink(s *step) {
	var owners []metav1.OwnerReference
	var isChanged bool
	for _, ref := range s.GetOwnerReferences() {
		owner := p.byUID[ref.UID]
		uid, isOutside := p.outside[ownerName(ref)]
		switch {
		case owner != nil && owner.action == omit && owner.live.Object == nil, isOutside && uid == "":
			isChanged = true
			s.note(losesOwner)
			continue
		case isOutside && uid != ref.UID:
			isChanged = true
			s.note(refersToNewer)
			ref.UID = uid
		}
		owners = append(owners, ref)
	}
	if isChanged {
		s.SetOwnerReferences(owners)
	}
}

// returningOwners returns the owners for a kept object if some of them come back now, and otherwise nil.
func (p *plan) returningOwners(s *step) []metav1.OwnerReference {
	owners := slices.Clone(s.live.GetOwnerReferences())
	for _, ref := range s.GetOwnerReferences() {
		isRival := func(have metav1.OwnerReference) bool {
			return have.UID == ref.UID || ptr.Deref(have.Controller, false) && ptr.Deref(ref.Controller, false)
		}
		if owner := p.byUID[ref.UID]; owner != nil && owner.action == create && !slices.ContainsFunc(owners, isRival) {
			owners = append(owners, ref)
		}
	}
	if len(owners) == len(s.live.GetOwnerReferences()) {
		return nil
	}
	return owners
}

func ownerName(ref metav1.OwnerReference) objectName {
	return objectName{schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind).GroupKind(), ref.Name}
}
