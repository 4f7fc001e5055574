package explain

import (
	"cmp"
	"strings"

	v1 "k8s.io/api/core/v1"
)

const freeDiskSpace = "free disk space on the node, or lower evictionHard in its settings; `proa doctor` on the node shows the free space"

// conditionTaints are the taints that the cluster sets for a node's condition. A toleration would not make the pod run.
var conditionTaints = map[string]struct{ meaning, remedy string }{
	v1.TaintNodeDiskPressure:       {"is low on disk space", freeDiskSpace},
	v1.TaintNodeMemoryPressure:     {"is low on memory", "free memory on the node; until then it accepts only pods with resource requests"},
	v1.TaintNodePIDPressure:        {"is low on process IDs", "stop processes on the node, or raise kernel.pid_max"},
	v1.TaintNodeNotReady:           {"is not Ready", "`proa status` on the node shows why it is not Ready"},
	v1.TaintNodeUnreachable:        {"has stopped reporting", "start proa on the node, or restore its connection to the servers"},
	v1.TaintNodeNetworkUnavailable: {"has no pod network", "`proa doctor` on the node shows why it has no pod network"},
}

// explainTaints returns a suffix for the node's reasons that names its taints, and the remedy if one of them stands for
// a condition.
func explainTaints(n Node) (because, remedy string) {
	var named []string
	for _, t := range n.Taints {
		text := t.ToString()
		if c, is := conditionTaints[t.Key]; is {
			text, remedy = "the node "+c.meaning+" ("+t.Key+")", cmp.Or(remedy, c.remedy)
		}
		named = append(named, text)
	}
	if len(named) == 0 {
		return "", ""
	}
	return ": " + strings.Join(named, ", "), remedy
}

// ConditionTaint returns what a taint that stands for a node's condition means, and its remedy. Both are "" for other keys.
func ConditionTaint(key string) (meaning, remedy string) {
	return conditionTaints[key].meaning, conditionTaints[key].remedy
}
