package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/cluster/backup"
	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/trust"
)

// exportVolumes copies one node's volumes from a backup file into a new backup file.
func exportVolumes(ctx context.Context, out io.Writer, l layout.Layout, from, to, node string) error {
	f, err := trust.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	source, err := f.Stat()
	if err != nil {
		return err
	}
	if target, err := os.Stat(to); err == nil && os.SameFile(source, target) {
		return errors.New("--export would overwrite the backup: specify another file")
	}
	size, err := writeBackupFile(out, l, to, func(w io.Writer) error { return backup.Export(ctx, w, f, node) })
	if err == nil {
		fmt.Fprintf(out, "%s has the volumes of node %s (%s); on its host, run: proa restore --volumes %[1]s\n", to, node, bytesText(size))
	}
	return err
}

func restoreVolumes(ctx context.Context, out io.Writer, c lifecycle.RestoreConfig, node string) error {
	done, err := lifecycle.RestoreVolumes(ctx, c, node)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "restored the volumes of node %s, as of %s\n", done.Node, done.Created.Local().Format(time.DateTime))
	if done.Replaced != "" {
		fmt.Fprintf(out, "the previous files are in %s; delete them once you have verified the restore\n", done.Replaced)
	}
	if command, local := lifecycle.LocalNodeStart(c.Layout); local {
		fmt.Fprintln(out, "start the node with:", command)
	} else if c.Layout.HoldsCluster() {
		fmt.Fprintf(out, "start the node with: %s\n", datadir.Reader(c.Layout.Data).Line(advice.Run("up")))
	} else {
		fmt.Fprintf(out, "join the cluster with the command printed by `proa token create`, and add: --node-name %s%s\n", done.Node, datadir.Flag(c.Layout.Data))
	}
	return nil
}

// reportOtherNodes prints the other nodes that have volumes in the backup. Their volumes must be restored separately.
func reportOtherNodes(out io.Writer, file string) {
	if nodes := backup.OtherNodes(file); len(nodes) > 0 {
		fmt.Fprintf(out, "the volumes of these nodes are restored separately, with `proa restore --volumes FILE` on each: %s\n", strings.Join(nodes, ", "))
	}
}
