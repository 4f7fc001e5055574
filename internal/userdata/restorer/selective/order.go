package selective

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
)

// This file orders the writes. An owner follows its dependents, so that the controller which it wakes finds its earlier work.
// Operators may set no owners, so custom resources follow the built-in kinds, and the older ones follow what they may have
// caused. Pods come with the other dependents, but are gated until the last wave.

// The lowest levels of the objects that make something run. An owner's level is above those of its dependents.
const (
	workloadLevel = 1
	customLevel   = 1 << 20
)

// maxWaves limits the pauses. The last of them has all further levels, in order.
const maxWaves = 8

// levels returns the level of each written step.
func (p *plan) levels() map[*step]int {
	dependents := map[types.UID][]*step{}
	for _, s := range p.steps {
		for _, ref := range s.GetOwnerReferences() {
			if s.isWritten() {
				dependents[ref.UID] = append(dependents[ref.UID], s)
			}
		}
	}

	levels := map[*step]int{}
	var levelOf func(*step) int
	levelOf = func(s *step) int {
		if level, isKnown := levels[s]; isKnown { // or is in a cycle of owners
			return level
		}
		levels[s] = lowestLevel(s.Object)
		for _, dependent := range dependents[s.GetUID()] {
			levels[s] = max(levels[s], levelOf(dependent)+1)
		}
		return levels[s]
	}
	for _, s := range p.steps {
		if s.isWritten() {
			levelOf(s)
		}
	}
	return levels
}

func lowestLevel(o stored.Object) int {
	switch _, isPod := o.(*v1.Pod); {
	case stored.IsCustom(o):
		return customLevel
	case !isPod && stored.PodSpec(o) != nil:
		return workloadLevel
	}
	return 0
}

// waves returns the writes of a plan, or none if the namespace has everything. Events expire after eventTTL.
func (p *plan) waves(eventTTL time.Duration) ([]restoring.Wave, error) {
	levels := p.levels()
	steps := slices.SortedStableFunc(slices.Values(p.steps), func(a, b *step) int {
		return cmp.Or(cmp.Compare(levels[a], levels[b]), b.GetCreationTimestamp().Compare(a.GetCreationTimestamp().Time))
	})

	var waves []restoring.Wave
	var last restoring.Wave
	previous := -1
	for _, s := range steps {
		last.Patches = append(last.Patches, p.lastPatches(s)...)
		patches := bindPatches(s)
		if !s.isWritten() && len(patches) == 0 {
			continue
		}

		if levels[s] != previous && len(waves) < maxWaves {
			waves = append(waves, restoring.Wave{})
		}
		previous = levels[s]
		wave := &waves[len(waves)-1]
		wave.Ordered = levels[s] >= customLevel || len(waves) == maxWaves
		wave.Patches = append(wave.Patches, patches...)
		if s.isWritten() {
			value, err := p.valueOf(s, eventTTL)
			if err != nil {
				return nil, err
			}
			wave.Values = append(wave.Values, value)
		}
	}

	if len(last.Patches) > 0 {
		waves = append(waves, last)
	}
	return waves, nil
}

func (p *plan) valueOf(s *step, eventTTL time.Duration) (value restoring.Value, err error) {
	object := s.Object
	switch o := object.(type) {
	case *v1.Event:
		value.TTL = eventTTL
	case *v1.PersistentVolumeClaim:
		if p.precedesOwner(s) { // the garbage collector spares it, even if the server is killed and the hold expires
			marked := o.DeepCopy()
			metav1.SetMetaDataAnnotation(&marked.ObjectMeta, restoring.FromAnnotation, p.backup)
			object = marked
		}
	case *v1.Pod:
		if willRun(o) {
			gated := o.DeepCopy()
			gated.Spec.NodeName = ""
			gated.Spec.SchedulingGates = append(gated.Spec.SchedulingGates, v1.PodSchedulingGate{Name: restoring.Gate})
			object = gated
		}
	}

	value.Revision = s.live.revision
	if value.Data, err = stored.Encode(object); err != nil {
		return value, fmt.Errorf("encode %s: %w", stored.Title(object), err)
	}
	return value, nil
}

// precedesOwner reports whether an object has an owner that is yet to be written.
func (p *plan) precedesOwner(s *step) bool {
	return slices.ContainsFunc(s.GetOwnerReferences(), func(ref metav1.OwnerReference) bool {
		return p.byUID[ref.UID] != nil && p.byUID[ref.UID].action == create
	})
}

// bindPatches follow a claim. A volume that named its UID any earlier would be released, and lose its data.
func bindPatches(s *step) []restoring.Patch {
	if s.action == omit || s.volume == nil {
		return nil
	}
	metadata := unmarked()
	if s.volume.GetAnnotations()[restoring.FromAnnotation] != "" {
		metadata["ownerReferences"] = nil // it has belonged to the namespace
	}
	return []restoring.Patch{patchOf(s.volume, fields{
		"metadata": metadata,
		"spec":     fields{"claimRef": referenceTo(s.Object, s.GetUID())},
		"status":   fields{"phase": v1.VolumeBound, "message": nil},
	})}
}

// lastPatches start a pod, and give a kept object its owners back. If it named those any earlier, the garbage collector would
// delete it after a crash, with changes that no backup has.
func (p *plan) lastPatches(s *step) (patches []restoring.Patch) {
	if s.action == keep {
		if owners := p.returningOwners(s); owners != nil {
			patches = append(patches, patchOf(s.live.Object, fields{"metadata": fields{"ownerReferences": owners}}))
		}
	}
	if _, isClaim := s.Object.(*v1.PersistentVolumeClaim); isClaim {
		isMarked := func(o stored.Object) bool { return o != nil && o.GetAnnotations()[restoring.FromAnnotation] != "" }
		if s.action == create && (p.precedesOwner(s) || isMarked(s.Object)) || isMarked(s.live.Object) {
			patches = append(patches, patchOf(s.Object, fields{"metadata": unmarked()}))
		}
	}
	if pod, isPod := s.Object.(*v1.Pod); isPod && (s.action == create && willRun(pod) || isGated(s.live.Object)) {
		patches = append(patches, startPatch(pod))
	}
	return patches
}

func unmarked() fields { return fields{"annotations": fields{restoring.FromAnnotation: nil}} }

func referenceTo(claim stored.Object, uid types.UID) *v1.ObjectReference {
	return &v1.ObjectReference{APIVersion: "v1", Kind: claimKind.Kind, Namespace: claim.GetNamespace(), Name: claim.GetName(), UID: uid}
}

func startPatch(pod *v1.Pod) restoring.Patch {
	gates := slices.DeleteFunc(slices.Clone(pod.Spec.SchedulingGates), func(g v1.PodSchedulingGate) bool { return g.Name == restoring.Gate })
	return patchOf(pod, fields{
		"spec": fields{"nodeName": pod.Spec.NodeName, "schedulingGates": gates}, "status": fields{"conditions": pod.Status.Conditions},
	})
}

type fields = map[string]any

func patchOf(o stored.Object, merge fields) restoring.Patch {
	data, _ := json.Marshal(merge) // it has only API types
	return restoring.Patch{Kind: stored.KindOf(o), Name: o.GetName(), UID: o.GetUID(), Merge: data}
}
