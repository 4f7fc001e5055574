package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/filearg"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/restorer"
	"github.com/proa-project/proa/internal/userdata/schedule"
	"github.com/proa-project/proa/internal/userdata/snapshot"
)

func (h owner) Restore(ctx context.Context, opts command.RestoreOptions, args []string) (err error) {
	out, progress := h.out, h.progress
	c := restorer.Config{Layout: h.layout, SettingsOnly: opts.SettingsOnly, Force: opts.Force, Stdin: h.in, Settings: lifecycle.Describe}
	c.Progress = func(stage string) { fmt.Fprintf(progress, "%s …\n", stage) }
	if done, err := h.enter(ctx, c.Layout, placement.UseFiles); done {
		return err
	}
	if (opts.Node != "" || opts.Export != "") && !opts.Volumes || opts.Export != "" && opts.Node == "" || opts.Volumes && len(args) == 0 {
		return errors.New("--export needs --node, --node needs --volumes, and --volumes needs a file")
	}
	if err := checkBucketFlags(args, opts.S3Config != ""); err != nil {
		return err
	}
	if opts.List && (len(args) == 0 || !hasBackups(c.Layout, args[0], opts.Node)) {
		return errors.New("--list applies only to s3://BUCKET/PREFIX, or a directory of backups")
	}
	c.AllowPartial = opts.AllowPartial
	if err := checkPartFlags(opts, args, h.selected.cmd.Flags().Changed); err != nil {
		return err
	}
	if isPartial(opts) {
		return h.restorePart(ctx, opts, args[0], c)
	}

	// Find the source. The forms that only list sources end here.
	switch name := append(args, "latest")[0]; {
	case len(args) == 0 && !opts.SettingsOnly:
		return listSnapshots(out, c.Layout)
	case opts.List:
		return h.listBucket(ctx, opts, name)
	case hasBackups(c.Layout, name, opts.Node):
		download, err := h.downloadBackup(ctx, opts, name, 0, &c)
		if err != nil {
			return err
		}
		defer func() { _ = download.Close() }()
	default:
		if c.File = restorer.FindSetAside(c.Layout, name, opts.Node); c.File != "" && opts.Before.IsZero() {
			return h.undoRestore(ctx, opts, c)
		}
		if err := findFile(opts, name, &c); err != nil {
			return err
		}
	}
	if opts.Export != "" { // it leaves the cluster alone
		return h.exportVolumes(ctx, c, opts.Export, opts.Node)
	}

	if err := checkStopped(ctx, c.Layout); err != nil {
		return err
	}
	if c.VolumesDir, err = h.restoredVolumesDir(ctx, opts); err != nil {
		return err
	}
	c.Named = namedForRestore(opts, c.VolumesDir)
	c.Reserve = h.reserveForRestore(ctx)
	if opts.Volumes {
		return restoreVolumes(ctx, out, c, opts.Node)
	}
	done, err := restorer.Restore(ctx, c)
	if err != nil {
		return err
	}
	return printRestored(ctx, out, c, done)
}

// findFile makes a file, a stream or a snapshot the source of a restore.
func findFile(opts command.RestoreOptions, name string, c *restorer.Config) (err error) {
	if !opts.Before.IsZero() {
		if name, err = snapshotBefore(c.Layout, name, opts.Before); err != nil {
			return err
		}
	}
	if c.File, err = restorer.FindBackup(c.Layout, name); err != nil {
		return err
	}
	c.Identity = opts.Identity
	if filearg.IsStream(c.File) {
		return nil
	}
	if keys := c.Layout.SnapshotKeys(); c.Identity == "" && archive.Opens(keys, c.File) {
		c.Identity = keys
	}
	c.Repositories = schedule.OpenDirectory(filepath.Dir(c.File), diskspace.Reserve{}).Repository
	return nil
}

var errNoChoice = errors.New("--before applies only to latest, s3://BUCKET/PREFIX, or a directory of backups")

func snapshotBefore(l layout.Layout, name string, before command.Moment) (string, error) {
	if name != "latest" {
		return "", errNoChoice
	}
	all, err := snapshot.List(l.Snapshots())
	for _, s := range all {
		if s.Created.Before(before.Time) {
			return s.Name(), nil
		}
	}
	return "", cmp.Or(err, fmt.Errorf("%s has no snapshot from before %s", l.Data, &before))
}

func listSnapshots(out io.Writer, l layout.Layout) error {
	all, err := snapshot.List(l.Snapshots())
	if err != nil {
		return err
	}
	switch setAside := listSetAside(out, l); {
	case len(all) == 0 && setAside:
		return nil
	case len(all) == 0:
		return fmt.Errorf("%s has no snapshots; specify a file written by `proa backup`", l.Data)
	}
	for _, s := range all {
		fmt.Fprintf(out, "%s  %s\n", s.Name(), bytesText(s.Size))
	}
	_, err = fmt.Fprintf(out, "\nRestore one with: %s\n", datadir.Reader(l.Data).Line(advice.Run("restore "+all[0].Name())))
	return err
}

func checkStopped(ctx context.Context, l layout.Layout) error {
	if _, err := control.Dial(l.Control()).Status(ctx); !errors.Is(err, control.ErrNotRunning) {
		return errors.Join(err, advice.Errorf("the cluster in %s is running: stop it with %s first", l.Data, advice.Run("down")))
	}
	return nil
}

func printRestored(ctx context.Context, out io.Writer, c restorer.Config, done restorer.Result) error {
	what := []string{fmt.Sprintf("state (%d objects)", done.Keys), "keys", "settings"}
	if c.SettingsOnly {
		what = what[1:]
	} else if done.Volumes {
		what = append(what, "volumes of this node")
		for _, node := range done.LocalNodes {
			what = append(what, "volumes of "+node)
		}
	}
	fmt.Fprintf(out, "restored from the backup of node %s, taken at %s: %s\n",
		done.Node, done.Created.Local().Format(time.DateTime), strings.Join(what, ", "))
	if !c.SettingsOnly {
		reportRecords(out, done.Records, false)
		reportOtherNodes(out, done.OtherNodes)
		reportOnlyServer(out, done)
		reportRevoked(out, done)
	}
	reportData(out, done)
	reportVolumesDir(ctx, out, c)
	if done.Unused != "" {
		fmt.Fprintf(out, "this host's credentials and files that predate the cluster are unchanged, but some differ from the backup's: "+
			"compare them with those in %s before you start\n", done.Unused)
	}
	if !c.SettingsOnly {
		reportResumedBackups(out, c.Layout, savedSettings(ctx, c.Layout).Backup)
	}
	if len(done.MissingFlags) > 0 {
		fmt.Fprintln(out, "these flags were not restored; pass those that still apply to `proa up`:", done.MissingFlags)
	}
	_, err := fmt.Fprintln(out, "start the cluster with:", datadir.Reader(c.Layout.Data).Line(advice.Run("up")))
	return err
}
