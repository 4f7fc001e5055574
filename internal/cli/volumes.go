package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/cluster/connect"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/printable"
)

// volumesTimeout limits the PersistentVolume list request, so that a broken cluster can still be purged promptly.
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

// confirmPurge asks for confirmation before deleting the volumes of one node in a multi-host cluster. The rest of the
// cluster keeps running, so users may not realize that this node has the only copy of the data.
func confirmPurge(ctx context.Context, in io.Reader, w io.Writer, l layout.Layout) error {
	c := config.PeekCluster(l)
	dirs, _ := os.ReadDir(l.Storage()) // the directory is missing if no volume was ever created
	if len(dirs) == 0 || c.Server == "" && c.Joined == "" && c.EtcdPort == 0 {
		return nil
	}
	fmt.Fprintf(w, "The %d volumes in %s exist on no other node. Delete them? [y/N] ", len(dirs), l.Storage())
	answers := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(in).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case answer := <-answers:
		if answer == "y" || answer == "yes" {
			return nil
		}
	case <-ctx.Done():
	}
	return errors.New("nothing was changed; `proa backup FILE --volumes` saves the volumes")
}

// reportDeletedVolumes prints the volumes of a node that is about to be purged.
func reportDeletedVolumes(ctx context.Context, w io.Writer, l, node layout.Layout) {
	dirs, _ := os.ReadDir(node.Storage()) // the directory is missing if no volume was ever created
	if len(dirs) == 0 {
		return
	}
	known := map[string]string{}
	volumes, _ := listVolumes(ctx, l) // on error, fall back to the directory names
	for _, volume := range volumes {
		known[volume.Name] = volumeText(volume)
	}
	fmt.Fprintf(w, "Deleting the data of this node's volumes in %s:\n", node.Storage())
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

// nodeOf returns the hostname in a volume's node affinity, or "unknown".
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
