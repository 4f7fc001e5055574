package usage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/userdata"
)

// Overview is the result of `proa volume ls`.
type Overview struct {
	// Volumes has each claim, and then each PersistentVolume without a claim.
	Volumes []Row `json:"volumes"`
	// Copies has the directories with data of a claim that does not use them.
	Copies []Copy `json:"copies"`
	// Unowned has the nodes' other directories that no volume owns.
	Unowned []Unowned `json:"unowned"`
	// Unreachable has the errors of the nodes whose usage is unknown.
	Unreachable map[string]string `json:"unreachable,omitempty"`
}

// Row is a claim with its volume. Either may be missing.
type Row struct {
	Claim  string `json:"claim,omitempty"` // NAMESPACE/NAME
	Volume string `json:"volume,omitempty"`
	// Status is DataMissing, or the phase of the claim, or else that of the volume.
	Status     string    `json:"status"`
	Node       string    `json:"node,omitempty"`
	Path       string    `json:"path,omitempty"`
	Requested  uint64    `json:"requestedBytes,omitempty"`
	Used       *uint64   `json:"usedBytes,omitempty"` // nil if unknown
	Measured   time.Time `json:"measured,omitzero"`
	LastBackup time.Time `json:"lastBackup,omitzero"` // the start of the last one with a consistent copy
}

// DataMissing is the Status of a claim that waits for its data (see package missingdata).
const DataMissing = "DataMissing"

// Copy is a directory with data of the claim CopyOf, which uses another. It may have writes that exist nowhere else.
type Copy struct {
	Node string `json:"node"`
	volumeusage.Directory
	// CanSwitch means that a move can give it to the claim, whose volume it is named after.
	CanSwitch bool `json:"canSwitch"`
}

// Unowned is a directory that no volume owns.
type Unowned struct {
	Node string `json:"node"`
	volumeusage.Directory
}

// Survey lists the cluster's claims and volumes, and asks all nodes for their usage.
func Survey(ctx context.Context, c *connect.Cluster) (Overview, error) {
	objects, err := connect.ListAll(ctx, c.API.CoreV1().PersistentVolumes().List)
	if err != nil {
		return Overview{}, fmt.Errorf("list the volumes: %w", err)
	}
	claims, err := connect.ListAll(ctx, c.API.CoreV1().PersistentVolumeClaims("").List)
	if err != nil {
		return Overview{}, fmt.Errorf("list the claims: %w", err)
	}
	nodes, err := connect.ListAll(ctx, c.API.CoreV1().Nodes().List)
	if err != nil {
		return Overview{}, fmt.Errorf("list the nodes: %w", err)
	}

	var names []string
	for i := range nodes.Items {
		names = append(names, nodes.Items[i].Name)
	}
	usage, unreachable := measure(ctx, c, names)

	overview := join(userdata.Classify(objects.Items, nodes.Items), claims.Items, usage)
	overview.Unreachable = unreachable
	return overview, nil
}

// measure returns the directories of the nodes that respond, and the errors of the others.
func measure(ctx context.Context, c *connect.Cluster, nodes []string) (map[string][]volumeusage.Directory, map[string]string) {
	found, errs := connect.OnNodes(nodes, func(node string) ([]volumeusage.Directory, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*connect.Timeout)
		defer cancel()
		return c.Node(node).VolumeUsage(ctx)
	})

	usage, unreachable := map[string][]volumeusage.Directory{}, map[string]string{}
	for i, node := range nodes {
		if errs[i] != nil {
			unreachable[node] = errs[i].Error()
		} else {
			usage[node] = found[i]
		}
	}
	return usage, unreachable
}

// join combines the objects with the directories of each node.
func join(volumes []userdata.Volume, claims []v1.PersistentVolumeClaim, usage map[string][]volumeusage.Directory) Overview {
	o := Overview{Volumes: []Row{}, Copies: []Copy{}, Unowned: []Unowned{}}
	unbound := map[types.UID]*v1.PersistentVolumeClaim{}
	for i := range claims {
		unbound[claims[i].UID] = &claims[i]
	}

	for _, v := range volumes {
		row := volumeRow(v, usage[v.Node])
		if ref := v.Object.Spec.ClaimRef; ref != nil && unbound[ref.UID] != nil && unbound[ref.UID].Spec.VolumeName == v.Name {
			row.setClaim(unbound[ref.UID])
			delete(unbound, ref.UID)
		}
		o.Volumes = append(o.Volumes, row)
	}
	for _, claim := range unbound {
		var row Row
		row.setClaim(claim)
		o.Volumes = append(o.Volumes, row)
	}
	slices.SortFunc(o.Volumes, func(a, b Row) int {
		if (a.Claim == "") != (b.Claim == "") {
			return cmp.Compare(b.Claim, a.Claim)
		}
		return cmp.Or(cmp.Compare(a.Claim, b.Claim), cmp.Compare(a.Volume, b.Volume))
	})

	o.addUnused(usage)
	return o
}

// addUnused adds each directory that no volume owns to Copies or to Unowned.
func (o *Overview) addUnused(usage map[string][]volumeusage.Directory) {
	claimOf := map[string]string{}
	exists := map[string]bool{}
	for _, row := range o.Volumes {
		claimOf[row.Volume] = row.Claim
		exists[row.Claim] = row.Claim != ""
	}

	for _, node := range slices.Sorted(maps.Keys(usage)) {
		for _, d := range usage[node] {
			volume := path.Base(d.Path)
			switch {
			case d.Volume != "":
			case d.IsDataOf(volume) && claimOf[volume] != "":
				d.CopyOf = claimOf[volume] // a node of an earlier release does not report it
				o.Copies = append(o.Copies, Copy{Node: node, Directory: d, CanSwitch: true})
			case exists[d.CopyOf]:
				o.Copies = append(o.Copies, Copy{Node: node, Directory: d})
			default:
				o.Unowned = append(o.Unowned, Unowned{Node: node, Directory: d})
			}
		}
	}
}

// volumeRow describes a volume, given the directories of its node.
func volumeRow(v userdata.Volume, directories []volumeusage.Directory) Row {
	row := Row{Volume: v.Name, Status: string(v.Object.Status.Phase), Node: v.Node, Path: v.Path, LastBackup: lastBackup(v.Object)}
	for _, d := range directories {
		if d.Volume == v.Name && d.Known() {
			row.Path = d.Path
			row.Used = new(d.Bytes)
			row.Measured = d.Measured
		}
	}
	return row
}

func (r *Row) setClaim(claim *v1.PersistentVolumeClaim) {
	r.Claim = claim.Namespace + "/" + claim.Name
	r.Requested = uint64(max(claim.Spec.Resources.Requests.Storage().Value(), 0))
	r.Status = string(claim.Status.Phase)
	if missingdata.Reason(claim) != "" {
		r.Status = DataMissing
	}
}
