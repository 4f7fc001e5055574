package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/cluster/connect"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/printable"
)

// volumesTimeout bounds the request for the volumes, which must not hold up the removal of a broken cluster.
const volumesTimeout = 5 * time.Second

// listVolumes returns the PersistentVolumes from the server's cache, which works without a quorum too.
func listVolumes(ctx context.Context, l layout.Layout) ([]v1.PersistentVolume, error) {
	ctx, cancel := context.WithTimeout(ctx, volumesTimeout)
	defer cancel()
	access, err := connect.Local(ctx, l)
	if err != nil {
		return nil, err
	}
	if err := access.RequireAPI(); err != nil {
		return nil, err
	}
	list, err := access.API.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

// reportMissingVolumes prints the volumes of the default storage class whose data is not under storage, and therefore
// not in this node's backup.
func reportMissingVolumes(w io.Writer, volumes []v1.PersistentVolume, storage string) {
	missing := 0
	for _, volume := range volumes {
		dir := localpath.Directory(&volume, storage)
		if dir == "" || fspath.Exists(dir) {
			continue
		}
		if missing++; missing == 1 {
			fmt.Fprintln(w, "Warning: the backup has this node's volumes only. These are NOT in it:")
		}
		fmt.Fprintln(w, " ", printable.Line(fmt.Sprintf("%s on node %s, in %s", volumeText(volume), nodeOf(volume), volume.Spec.Local.Path)))
	}
	if missing > 0 {
		fmt.Fprintln(w, "Copy these directories on their nodes, for example with tar. A restore does not change them.")
	}
}

// reportDeletedVolumes names the volumes that purging the data directory deletes.
func reportDeletedVolumes(ctx context.Context, w io.Writer, l layout.Layout) {
	dirs, _ := os.ReadDir(l.Storage()) // missing if there never was a volume
	if len(dirs) == 0 {
		return
	}
	known := map[string]string{}
	volumes, _ := listVolumes(ctx, l) // without the API, the names of the directories must do
	for _, volume := range volumes {
		known[volume.Name] = volumeText(volume)
	}
	fmt.Fprintf(w, "Deleting the data of this node's volumes in %s:\n", l.Storage())
	for _, dir := range dirs {
		fmt.Fprintln(w, " ", printable.Line(cmp.Or(known[dir.Name()], dir.Name())))
	}
}

func volumeText(volume v1.PersistentVolume) string {
	if claim := volume.Spec.ClaimRef; claim != nil {
		return fmt.Sprintf("%s (claim %s/%s)", volume.Name, claim.Namespace, claim.Name)
	}
	return volume.Name
}

// nodeOf returns the host name to which the provisioner has tied a volume.
func nodeOf(volume v1.PersistentVolume) string {
	if affinity := volume.Spec.NodeAffinity; affinity != nil && affinity.Required != nil {
		for _, term := range affinity.Required.NodeSelectorTerms {
			for _, requirement := range term.MatchExpressions {
				if requirement.Key == v1.LabelHostname && len(requirement.Values) > 0 {
					return requirement.Values[0]
				}
			}
		}
	}
	return "unknown"
}
