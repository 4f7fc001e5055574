package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"filippo.io/age"
	"github.com/dustin/go-humanize"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/runtime/registry"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/filearg"
	"github.com/proa-project/proa/internal/sys/filearg/stream"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/collector"
	"github.com/proa-project/proa/internal/userdata/schedule"
	"github.com/proa-project/proa/internal/userdata/usage"
)

func (h owner) Backup(ctx context.Context, opts command.BackupOptions, args []string) error {
	if err := checkBucketFlags(args, opts.S3Config != ""); err != nil {
		return err
	}
	if opts.TakeOver {
		return h.takeOver(ctx, opts, args[0])
	}
	return writeBackup(ctx, h.out, h.progress, h.layout, opts, args[0])
}

func writeBackup(ctx context.Context, out, progress io.Writer, l layout.Layout, opts command.BackupOptions, path string) error {
	recipients, err := schedule.ParseRecipients(opts.Recipients)
	if err != nil {
		return fmt.Errorf("--recipients: %w", err)
	}
	client := control.Dial(l.Control())
	if _, err := client.Status(ctx); errors.Is(err, control.ErrNotRunning) {
		return advice.Errorf("no cluster is running in %s: start it with %s, or restore from its snapshots (%s lists them)",
			l.Data, advice.Run("up"), advice.Run("restore"))
	} else if err != nil {
		return err
	}
	access, err := connect.Local(ctx, l)
	if err != nil {
		return err
	}
	if len(opts.Recipients) == 0 && !settings.IsBucket(path) {
		if recipients, err = defaultRecipients(ctx, l); err != nil {
			return err
		}
	}

	began := time.Now()
	var records []archive.Record
	write := func(w io.Writer) (err error) {
		counted := &byteProgress{w: w, out: progress, next: time.Now().Add(progressInterval)}
		if !opts.Volumes {
			return client.Backup(ctx, counted, false)
		}
		records, err = collector.Backup(ctx, counted, access, l, opts.AllowPartial)
		return err
	}

	var size int64
	if settings.IsBucket(path) {
		path, size, err = uploadBackup(ctx, l, opts, path, write)
	} else {
		size, err = writeBackupTo(ctx, out, progress, l, path, write, recipients...)
	}
	if err != nil {
		return err
	}
	if access.API != nil {
		left, err := collector.FindLeftOut(ctx, access, l, registry.HasImages(l))
		if err != nil {
			fmt.Fprintf(progress, "Warning: cannot list what the backup leaves out: %q\n", err)
		}
		reportOmissions(progress, l, left)
	}
	if opts.Volumes {
		reportLeftOut(progress, l, records)
		reportUnowned(progress, usage.UnownedIn(ctx, access, records))
		reportRecords(progress, records, true)
	}
	if err := usage.NoteBackup(ctx, access, began, records); err != nil {
		fmt.Fprintf(progress, "Warning: `proa volume ls` will not show this backup: %s\n", printable.Line(err.Error()))
	}
	if access.API == nil {
		fmt.Fprintln(progress, "This is an agent, so the file has only its volumes. Back up the cluster's state on a server.")
	}
	if len(opts.Recipients) == 0 && len(recipients) > 0 {
		fmt.Fprintln(progress, "The backup is encrypted for the cluster's --backup-recipients. Restore it with --identity.")
	}
	if filearg.IsStream(path) {
		out, path = progress, "The backup"
	}
	if _, err := fmt.Fprintf(out, "%s is written and checked (%s)\n", path, bytesText(size)); err != nil || opts.AllowPartial {
		return err
	}
	return collector.CheckSupported(records)
}

// writeBackupTo writes a backup to a stream or a file, and returns its size.
func writeBackupTo(
	ctx context.Context, out, warnings io.Writer, l layout.Layout, name string, write func(io.Writer) error, recipients ...age.Recipient,
) (int64, error) {
	reserve := diskspace.Reserve{Dir: l.Data}
	reserve.Bytes, _ = control.Dial(l.Control()).ReservedBytes(ctx) // a node that is not running evicts no pod
	if !filearg.IsStream(name) {
		return writeBackupFile(warnings, l, name, reserve, write, recipients...)
	}

	var size int64
	err := stream.Write(ctx, name, out, func(w io.Writer) (err error) {
		if redirected, ok := out.(*os.File); ok && (name == filearg.Dash || filearg.Descriptor(name) == "1") {
			w = reserve.Guard(w, redirected)
		}
		size, err = archive.WriteStream(w, write, recipients...)
		return err
	})
	return size, err
}

// writeBackupFile is like archive.File.Write, but warns if it has replaced or kept a backup, and never replaces one that
// predates the cluster in its data directory.
func writeBackupFile(
	warnings io.Writer, l layout.Layout, path string, reserve diskspace.Reserve, write func(io.Writer) error, recipients ...age.Recipient,
) (int64, error) {
	if resolved, err := layout.For(path); err == nil && l.Predates(resolved.Data) {
		return 0, fmt.Errorf("%s predates the cluster: specify another file", path)
	}
	old, statErr := os.Stat(path)
	var isKept bool
	file := archive.File{Path: path, Reserve: reserve, Recipients: recipients}
	if fspath.Exists(l.Node()) { // an export must not create a data directory
		file.Index = archive.Index(l.BackupIndex())
	}
	file.Kept = func(name, reason string) {
		isKept = true
		fmt.Fprintf(warnings, "Warning: the earlier backup is kept as %s, because %s. Delete it once you do not need it.\n", name, reason)
	}

	size, err := file.Write(write)
	if err == nil && !isKept && statErr == nil && old.Size() > 0 {
		fmt.Fprintf(warnings, "Warning: replaced the existing backup %s, written at %s\n", path, old.ModTime().Format(time.DateTime))
	}
	return size, err
}

// progressInterval is the interval between progress messages during a backup.
const progressInterval = 2 * time.Second

// byteProgress periodically reports how many bytes were written.
type byteProgress struct {
	w, out io.Writer
	total  int64
	next   time.Time
}

func (p *byteProgress) Write(b []byte) (int, error) {
	n, err := p.w.Write(b)
	p.total += int64(n)
	if now := time.Now(); now.After(p.next) {
		p.next = now.Add(progressInterval)
		fmt.Fprintf(p.out, "%s written …\n", bytesText(p.total))
	}
	return n, err
}

func bytesText(n int64) string { return humanize.IBytes(uint64(n)) }
