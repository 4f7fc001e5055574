package volumes

import (
	"strings"

	v1 "k8s.io/api/core/v1"
)

// zoneLabels maps each zone and region label, including the deprecated ones, to its current name.
var zoneLabels = map[string]string{
	v1.LabelFailureDomainBetaZone:   v1.LabelTopologyZone,
	v1.LabelFailureDomainBetaRegion: v1.LabelTopologyRegion,
	v1.LabelTopologyZone:            v1.LabelTopologyZone,
	v1.LabelTopologyRegion:          v1.LabelTopologyRegion,
}

// zoneSeparator separates the zones of a volume that is available in several.
const zoneSeparator = "__"

// inZone compares the labels of bound volumes with those of a node. A node without zone labels matches every
// volume.
func (c *claims) inZone(node *v1.Node) bool {
	says := false
	for label := range zoneLabels {
		_, has := node.Labels[label]
		says = says || has
	}
	if !says {
		return true
	}
	for _, b := range c.bound {
		if b.volume == nil {
			continue
		}
		for label, today := range zoneLabels {
			want, has := b.volume.Labels[label]
			if has && !matchesZone(want, node, label, today) {
				return false
			}
		}
	}
	return true
}

func matchesZone(want string, node *v1.Node, names ...string) bool {
	for _, name := range names {
		have, says := node.Labels[name]
		if !says {
			continue
		}
		for zone := range strings.SplitSeq(want, zoneSeparator) {
			if zone == have {
				return true
			}
		}
		return false
	}
	return false
}
