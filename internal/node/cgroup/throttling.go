package cgroup

import (
	"path/filepath"

	v1 "k8s.io/api/core/v1"
)

// ThrottledPeriods returns in how many CFS periods a container, and its pod as a whole, have used up their CPU limits. A
// cgroup that cannot be read counts as 0.
func (t *Tree) ThrottledPeriods(pod *v1.Pod, containerID string) (container, wholePod int64) {
	hierarchy := t.dirs["cpu"]
	if t.v2 {
		hierarchy = t.dirs[""]
	}
	container, _ = readNumber(filepath.Join(hierarchy, t.Parent(pod), containerID, "cpu.stat"), "nr_throttled ")
	wholePod, _ = readNumber(filepath.Join(hierarchy, t.Parent(pod), "cpu.stat"), "nr_throttled ")
	return container, wholePod
}
