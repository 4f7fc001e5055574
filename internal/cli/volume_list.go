package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/userdata/usage"
)

func (h onHost) VolumeList(ctx context.Context, opts command.VolumeListOptions, _ []string) error {
	access, err := openAccess(ctx, h.find, opts.Kubeconfig)
	if err != nil {
		return err
	}
	if err := access.RequireAPI(); err != nil {
		return err
	}
	overview, err := usage.Survey(ctx, access)
	if err != nil {
		return err
	}

	for _, node := range slices.Sorted(maps.Keys(overview.Unreachable)) {
		fmt.Fprintf(h.progress, "Warning: the usage on node %s is unknown: %s\n", node, printable.Line(overview.Unreachable[node]))
	}
	if opts.Output == command.JSON {
		return command.WriteJSON(h.out, overview)
	}
	if len(overview.Volumes) == 0 {
		fmt.Fprintln(h.progress, "The cluster has no claims or volumes")
	}
	if err := printVolumes(h.out, overview.Volumes, time.Now()); err != nil {
		return err
	}
	if err := printCopies(h.out, overview.Copies, datadir.Reader(access.LocalStatus.DataDir)); err != nil {
		return err
	}
	return printUnowned(h.out, overview.Unowned)
}

func printCopies(w io.Writer, copies []usage.Copy, reader advice.Reader) error {
	if len(copies) == 0 {
		return nil
	}
	fmt.Fprintln(w, "\nThese copies of claims are not in use, and may have writes that exist nowhere else:")
	t := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	fmt.Fprintln(t, "CLAIM\tNODE\tUSED\tLAST WRITE\tPATH")
	var commands string
	for _, c := range copies {
		used, written := "-", "-"
		if c.Known() {
			used = bytesText(int64(c.Bytes))
		}
		if !c.Modified.IsZero() {
			written = c.Modified.Local().Format(time.DateTime)
		}
		printRow(t, c.CopyOf, c.Node, used, written, c.Path)
		if c.CanSwitch {
			commands += "  " + reader.Line(advice.Run(volumeusage.SwitchArgs(c.CopyOf, c.Node))) + "\n"
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}

	if commands != "" {
		fmt.Fprint(w, "To switch a claim to its copy, and keep its present data too, run:\n", commands)
	}
	return nil
}

func printVolumes(w io.Writer, rows []usage.Row, now time.Time) error {
	if len(rows) == 0 {
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	fmt.Fprintln(t, "CLAIM\tSTATUS\tNODE\tUSED\tREQUESTED\tLAST BACKUP\tVOLUME")
	for _, r := range rows {
		used, requested, backup := "-", "-", "never"
		if r.Used != nil {
			used = bytesText(int64(*r.Used))
		}
		if r.Claim != "" {
			requested = bytesText(int64(r.Requested))
		}
		if !r.LastBackup.IsZero() {
			backup = duration.HumanDuration(max(now.Sub(r.LastBackup), 0)) + " ago"
		}
		printRow(t, cmp.Or(r.Claim, "-"), r.Status, cmp.Or(r.Node, "-"), used, requested, backup, cmp.Or(r.Volume, "-"))
	}
	return t.Flush()
}

func printUnowned(w io.Writer, dirs []usage.Unowned) error {
	if len(dirs) == 0 {
		return nil
	}
	fmt.Fprintln(w, "\nNo volume owns these directories:")
	t := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	fmt.Fprintln(t, "NODE\tUSED\tPATH")
	for _, d := range dirs {
		used := "-"
		if d.Known() {
			used = bytesText(int64(d.Bytes))
		}
		title := d.Title()
		if d.CopyOf != "" {
			title += " (data of the deleted claim " + d.CopyOf + ")"
		}
		printRow(t, d.Node, used, title)
	}
	return t.Flush()
}
