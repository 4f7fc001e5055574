package collector

import (
	"path/filepath"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/velero"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// situation is what is known about a cluster's volumes when a backup begins.
type situation struct {
	volumes     []userdata.Volume
	self        string // this server's node
	storage     string // its storage directory
	unreachable map[string]error
	// excluded has the reasons of users' exclusions. A node cannot report those if it is down, or lacks the directory.
	excluded map[string]string
}

// expected returns the records that the nodes send if nothing fails from now on.
func (s situation) expected() (records []archive.Record) {
	for _, v := range s.volumes {
		c := archive.Record{Volume: v.Name, Node: v.Node, State: archive.Consistent}
		switch {
		case v.Place != userdata.InStorage:
		case len(v.Nodes) == 1 && s.unreachable[v.Node] == nil:
			records = append(records, c)
		case len(v.Nodes) != 1 && fspath.Exists(filepath.Join(s.storage, v.Name)):
			c.Node = s.self
			records = append(records, c)
		}
	}
	return records
}

// records returns one record for each of the cluster's volumes, given those that the nodes have sent.
func (s situation) records(sent []archive.Record) (records []archive.Record) {
	type key struct{ node, volume string }
	reported := map[key]archive.Record{}
	for _, c := range sent {
		reported[key{c.Node, c.Volume}] = c
	}

	for _, v := range s.volumes {
		// A node speaks only for its own volumes. This server may also have those of a node that has lost its label.
		holder := v.Node
		if len(v.Nodes) != 1 {
			holder = s.self
		}
		c, found := reported[key{holder, v.Name}]
		if !found || v.Place != userdata.InStorage {
			c = archive.Record{Volume: v.Name, Node: v.Node}
			c.State, c.Reason = s.whyAbsent(v)
			c.Unsupported = c.State == archive.Missing && v.Place != userdata.InStorage
		}
		c.Namespace, c.Name, _ = strings.Cut(v.Claim, "/")

		// An unbound volume of another kind holds nothing of the cluster's.
		if v.Place == userdata.InStorage || v.Claim != "" {
			records = append(records, c)
		}
	}
	return records
}

func (s situation) whyAbsent(v userdata.Volume) (archive.VolumeState, string) {
	const only = "a backup has only the volumes that proa has provisioned"
	phase := v.Object.Status.Phase
	isClaimed := phase != v1.VolumeReleased && phase != v1.VolumeFailed

	switch {
	case s.excluded[v.Name] != "":
		return archive.Excluded, s.excluded[v.Name]
	case v.Place == userdata.NotLocal:
		return archive.Excluded, "its data is not on a node, and " + only
	case v.Place == userdata.AtLocalPath && phase != v1.VolumeBound:
		return archive.Excluded, "it is not bound, and " + only
	case v.Place == userdata.AtLocalPath: // the data is lost with its host, unless the user knows better
		return archive.Missing, "its data is in " + v.Path + ", and " + only + ": save it with another tool, and run `" +
			velero.ExcludeCommand(v.Name) + "`"
	case len(v.Nodes) == 0 && !isClaimed:
		return archive.Excluded, "its claim is deleted, and its node is not in the cluster"
	case !isClaimed && v.Object.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimDelete:
		return archive.Excluded, "it is being deleted with its claim"
	case len(v.Nodes) == 0:
		return archive.Missing, "the node is not in the cluster"
	case len(v.Nodes) > 1:
		return archive.Missing, "several nodes have its hostname label: " + strings.Join(v.Nodes, ", ")
	case s.unreachable[v.Node] != nil:
		return archive.Missing, s.unreachable[v.Node].Error()
	}
	return archive.Missing, "its directory is missing"
}

// markEphemeral marks the records of generic ephemeral volumes, whose claims their pods own.
func markEphemeral(records []archive.Record, claims []v1.PersistentVolumeClaim) {
	ephemeral := map[string]bool{}
	for i := range claims {
		owner := metav1.GetControllerOfNoCopy(&claims[i])
		ephemeral[claims[i].Namespace+"/"+claims[i].Name] = owner != nil && owner.APIVersion == "v1" && owner.Kind == "Pod"
	}
	for i, c := range records {
		records[i].Ephemeral = ephemeral[c.Namespace+"/"+c.Name]
	}
}

// maxIgnored limits the records of annotations, and those of hostPath volumes, of which each pod may have some.
const maxIgnored = 1000

// ignoredAnnotations returns a record for each of Velero's annotations that a backup with these records does not follow.
func ignoredAnnotations(pods []v1.Pod, volumes []archive.Record) (records []archive.Record) {
	saved := map[string]bool{}
	for _, c := range volumes {
		saved[c.Namespace+"/"+c.Name] = c.Saved()
	}
	for i := range pods {
		for _, text := range velero.Ignored(&pods[i], func(claim string) bool { return saved[pods[i].Namespace+"/"+claim] }) {
			records = append(records, archive.Record{State: archive.Ignored, Reason: text})
		}
	}
	return records[:min(len(records), maxIgnored)]
}
