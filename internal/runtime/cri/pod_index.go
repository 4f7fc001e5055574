package cri

import (
	"iter"
	"maps"
	"slices"
)

// labelPodUID is the label that holds the pod's UID. A node agent selects on it to list a pod's sandboxes and
// containers after each change to the pod.
const labelPodUID = "io.kubernetes.pod.uid"

// podIndex indexes sandboxes or containers by labelPodUID, so that listing one pod's items does not slow down with the
// number of pods.
type podIndex[T comparable] map[string][]T

func (x podIndex[T]) add(labels map[string]string, item T) {
	uid := labels[labelPodUID]
	x[uid] = append(x[uid], item)
}

func (x podIndex[T]) remove(labels map[string]string, item T) {
	uid := labels[labelPodUID]
	if x[uid] = slices.DeleteFunc(x[uid], func(other T) bool { return other == item }); len(x[uid]) == 0 {
		delete(x, uid)
	}
}

// candidates returns the items of one pod if selector specifies a pod UID, and every item otherwise.
func (x podIndex[T]) candidates(selector map[string]string, all map[string]T) iter.Seq[T] {
	if uid, ok := selector[labelPodUID]; ok {
		return slices.Values(x[uid])
	}
	return maps.Values(all)
}

// addSandbox registers a sandbox. The caller holds Service.mu.
func (s *Service) addSandbox(sb *sandbox) {
	s.sandboxes[sb.id] = sb
	s.sandboxesOfPods.add(sb.config().GetLabels(), sb)
}

// addContainer registers a container. The caller holds Service.mu.
func (s *Service) addContainer(c *container) {
	s.containers[c.id], c.sandbox.containers[c.id] = c, c
	s.containersOfPods.add(c.record.Config.GetLabels(), c)
}
