package mover

import (
	"cmp"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/userdata"
)

// group is the claims that share pods. They move together, because a pod needs all of them on its node.
type group struct {
	// movable is in the order of the claims' names, so that all commands choose the same anchor.
	movable []binding
	pods    []*v1.Pod
	// follows has the claims that will be on the target: those that move, and those that are created with their pod.
	follows map[string]bool
}

// whyImmovable returns why a claim cannot move, or nil.
func (b binding) whyImmovable() error {
	switch {
	case b.claim == nil:
		return fmt.Errorf("there is no claim %s", b.key)
	case b.volume == nil:
		return fmt.Errorf("claim %s has no volume to move", b.key)
	case b.volume.Place != userdata.InStorage:
		return fmt.Errorf("claim %s cannot move: proa moves only the volumes that it has provisioned", b.key)
	case isEphemeral(b.claim) || b.claim.DeletionTimestamp != nil:
		return fmt.Errorf("claim %s cannot move: it is deleted when its pod stops", b.key)
	case len(b.volume.Nodes) > 1:
		return fmt.Errorf("claim %s cannot move: several nodes have the hostname label of its volume", b.key)
	case len(b.volume.Nodes) == 0 && !b.needsNoSource:
		return fmt.Errorf("claim %s cannot move: its node %s is not in the cluster; use `proa restore SOURCE --claim %[1]s --to-node NODE`",
			b.key, b.volume.Node)
	}
	return nil
}

func isEphemeral(claim *v1.PersistentVolumeClaim) bool {
	owner := metav1.GetControllerOf(claim)
	return owner != nil && owner.APIVersion == "v1" && owner.Kind == "Pod"
}

// isBoundTo reports whether a volume is a claim's. Users can name any volume in a claim, so the volume's reference decides.
func isBoundTo(volume *v1.PersistentVolume, claim *v1.PersistentVolumeClaim) bool {
	ref := volume.Spec.ClaimRef
	return volume.Name == claim.Spec.VolumeName && ref != nil && ref.UID == claim.UID
}

// groupOf returns the group of a claim, or why that claim cannot move.
func groupOf(key string, usersOf func(claim string) []*v1.Pod, read func(claim string) (binding, error)) (group, error) {
	g := group{follows: map[string]bool{}}
	seenClaims, seenPods := map[string]bool{key: true}, map[types.UID]bool{}
	for queue := []string{key}; len(queue) > 0; queue = queue[1:] {
		b, err := read(queue[0])
		if err != nil {
			return group{}, err
		}
		if err := b.whyImmovable(); err != nil && b.key == key {
			return group{}, err
		} else if err != nil {
			g.follows[b.key] = b.claim != nil && isEphemeral(b.claim)
			continue
		}

		g.movable = append(g.movable, b)
		g.follows[b.key] = true
		for _, pod := range usersOf(b.key) {
			if seenPods[pod.UID] {
				continue
			}
			seenPods[pod.UID] = true
			g.pods = append(g.pods, pod)
			for _, other := range claimsOf(pod) {
				if !seenClaims[other] {
					seenClaims[other] = true
					queue = append(queue, other)
				}
			}
		}
	}
	slices.SortFunc(g.movable, func(a, b binding) int { return cmp.Compare(a.key, b.key) })
	return g, nil
}

// podsOnTarget returns the group's pods as their controllers will create them again, without the claims that are certain to
// suit the target. Devices are left out too, because their claims are bound to the old node until the pods stop.
func (g group) podsOnTarget() (again []*v1.Pod) {
	for _, pod := range g.pods {
		if pod.DeletionTimestamp != nil {
			continue
		}
		next := &v1.Pod{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}
		next.ManagedFields = nil
		next.Spec.NodeName = ""
		next.Spec.ResourceClaims = nil
		next.Spec.Volumes = slices.DeleteFunc(slices.Clone(pod.Spec.Volumes), func(v v1.Volume) bool {
			return v.Ephemeral != nil || v.PersistentVolumeClaim != nil && g.follows[pod.Namespace+"/"+v.PersistentVolumeClaim.ClaimName]
		})
		again = append(again, next)
	}
	return again
}

// claimsOn returns the claims that have lasting data on a node, or whose spare copy it has.
func claimsOn(node string, claims []v1.PersistentVolumeClaim, volumes []userdata.Volume) (keys []string) {
	byName := map[string]userdata.Volume{}
	for _, volume := range volumes {
		byName[volume.Name] = volume
	}
	for i := range claims {
		claim := &claims[i]
		volume, exists := byName[claim.Spec.VolumeName]
		if !exists || !isBoundTo(volume.Object, claim) || isEphemeral(claim) {
			continue
		}
		isThere := volume.Node == node && volume.Object.Spec.NodeAffinity != nil
		if isThere || volume.Object.Annotations[relocation.SpareCopy] == node {
			keys = append(keys, keyOf(claim))
		}
	}
	return keys
}

// isSameBinding reports whether a volume still has the node, the copy and the claim that it had.
func isSameBinding(volume, earlier *v1.PersistentVolume) bool {
	return volume.UID == earlier.UID && relocation.IsBuiltIn(volume) &&
		volume.Annotations[relocation.Copy] == earlier.Annotations[relocation.Copy] &&
		equality.Semantic.DeepEqual(volume.Spec.NodeAffinity, earlier.Spec.NodeAffinity) &&
		volume.Spec.ClaimRef != nil && volume.Spec.ClaimRef.UID == earlier.Spec.ClaimRef.UID
}
