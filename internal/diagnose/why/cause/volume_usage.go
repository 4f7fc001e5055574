package cause

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"
	v1 "k8s.io/api/core/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/diagnose/why/finding"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/sys/printable"
)

// directoriesOn returns the measured directories of a node's volumes. Only a Ready node is asked.
func directoriesOn(e *pass, n *v1.Node) []volumeusage.Directory {
	all, known := e.VolumeUsage[n.Name]
	if !known && !e.Foreign && nodeHas(n, v1.NodeReady) {
		e.needs.VolumeUsage = append(e.needs.VolumeUsage, n.Name)
	}
	return keep(all, volumeusage.Directory.Known)
}

func nodeHas(n *v1.Node, condition v1.NodeConditionType) bool {
	isTrue := func(c v1.NodeCondition) bool { return c.Type == condition && c.Status == v1.ConditionTrue }
	return slices.ContainsFunc(n.Status.Conditions, isTrue)
}

// claimUsage reports how much a claim holds if it is the subject, and in a survey if that is more than it requests.
func claimUsage(e *pass, c *v1.PersistentVolumeClaim) []Finding {
	isSubject := e.subject == c.UID && !e.surveying
	if c.Status.Phase != v1.ClaimBound || e.Foreign || !isSubject && !e.surveying {
		return nil
	}
	pv := volumes.find(e, "", c.Spec.VolumeName)
	if pv == nil || localpath.Path(pv) == nil {
		return nil
	}
	holders := nodes.matching(e, "", func(n *v1.Node) bool { return storagehelpers.CheckNodeAffinity(pv, n.Labels) == nil })
	if len(holders) != 1 {
		return nil
	}
	node := holders[0]
	d := first(directoriesOn(e, node), func(d volumeusage.Directory) bool { return d.Volume == pv.Name })
	if !d.Known() {
		return nil
	}

	used, requested := humanize.IBytes(d.Bytes), c.Spec.Resources.Requests.Storage()
	if !d.OverRequest() {
		what := fmt.Sprintf("holds %s of the requested %s, on node %s", used, requested, node.Name)
		return []Finding{{Reason: "VolumeUsage", Severity: finding.Info, What: what}}
	}

	f := Finding{
		Reason: "OverRequest", Severity: finding.Info, Latent: true,
		What:    fmt.Sprintf("holds %s, more than the requested %s, on node %s", used, requested, node.Name),
		Because: "its capacity is not enforced, so it can fill the disk",
	}
	if isSubject && e.asked {
		f.Severity = finding.Warning
		f.Latent = false
	}
	if nodeHas(node, v1.NodeDiskPressure) && isLarge(d, node) {
		f.Severity = finding.Error
		f.Latent = false
		f.Because = "its node is low on disk space and evicts pods, which frees none of the volume's"
		f.Because += " in " + printable.Word(d.Path)
	}
	return []Finding{f}
}

// nodeWithData returns a node that has a directory of a claim's volume without owning it, or nil.
func nodeWithData(e *pass, c *v1.PersistentVolumeClaim) (holder *v1.Node) {
	for _, n := range nodes.hints(e, "") {
		if slices.ContainsFunc(directoriesOn(e, n), func(d volumeusage.Directory) bool { return d.IsDataOf(c.Spec.VolumeName) }) {
			holder = n
		}
	}
	return holder
}

// isLarge reports whether a directory takes a noticeable share of the disk that eviction watches.
func isLarge(d volumeusage.Directory, n *v1.Node) bool {
	const share = 20
	return d.OnNodeDisk && d.Bytes >= uint64(max(n.Status.Capacity.StorageEphemeral().Value()/share, 1))
}

// largeVolumes names the largest directories on the nodes that are low on disk space, or returns "".
func largeVolumes(e *pass) string {
	const maxNamed = 3
	var texts []string
	for _, n := range nodes.matching(e, "", func(n *v1.Node) bool { return nodeHas(n, v1.NodeDiskPressure) }) {
		large := keep(directoriesOn(e, n), func(d volumeusage.Directory) bool { return isLarge(d, n) })
		slices.SortFunc(large, func(a, b volumeusage.Directory) int { return cmp.Compare(b.Bytes, a.Bytes) })
		for _, d := range large[:min(len(large), maxNamed)] {
			texts = append(texts, fmt.Sprintf("%s holds %s on node %s", ownerOf(d), humanize.IBytes(d.Bytes), n.Name))
		}
	}
	if len(texts) == 0 {
		return ""
	}
	return "evicting pods frees no volume: " + finding.Enumerate(texts)
}

func ownerOf(d volumeusage.Directory) string {
	switch {
	case d.Claim != "":
		return "claim " + printable.Word(d.Claim)
	case d.Volume != "":
		return "volume " + printable.Word(d.Volume)
	}
	return printable.Word(d.Path)
}
