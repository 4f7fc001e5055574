package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/cluster/operation/gateway"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/httpproxy"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/restorer"
	"github.com/proa-project/proa/internal/userdata/schedule"
)

// checkBucketFlags rejects the flags that would have no effect on a file.
func checkBucketFlags(args []string, given bool) error {
	toBucket := len(args) > 0 && settings.IsBucket(args[0])
	if !toBucket && given {
		return errors.New("--s3-config applies only to s3://BUCKET/PREFIX")
	}
	return nil
}

func openBucket(l layout.Layout, s settings.Settings, place settings.Bucket, s3File string) (*schedule.Store, error) {
	proxy, err := httpproxy.Load(httpproxy.Path(l.Data), httpproxy.Settings{}.WithEnvironment())
	if err != nil {
		return nil, err
	}
	return schedule.Open(place, cmp.Or(s3File, config.Config{Settings: s, Layout: l}.S3File()), proxy)
}

// uploadBackup stores a backup in a bucket, and returns its URL and size.
func uploadBackup(
	ctx context.Context, l layout.Layout, opts command.BackupOptions, url string, write func(io.Writer) error,
) (string, int64, error) {
	place, err := settings.ParseBucket(url)
	if err != nil {
		return "", 0, err
	}
	o, err := describeUpload(l, opts, place)
	if err != nil {
		return "", 0, err
	}

	// Unreadable settings are an error here, because they may require encryption.
	values, loadErr := lifecycle.Describe(ctx, l)
	s, err := settings.Resolve(values)
	if err := cmp.Or(loadErr, err); err != nil {
		return "", 0, err
	}
	if len(opts.Recipients) > 0 {
		s.Backup.Recipients = opts.Recipients
	}

	store, err := openBucket(l, s, place, opts.S3Config)
	if err != nil {
		return "", 0, err
	}
	defer store.Close()
	o, err = store.Upload(ctx, o, s.Backup.Recipients, write)
	return store.URL(o.Name()), o.Size, err
}

func describeUpload(l layout.Layout, opts command.BackupOptions, place settings.Bucket) (schedule.Object, error) {
	cluster := config.PeekCluster(l)
	switch {
	case schedule.IsFile(place.Path):
		return schedule.Object{}, errors.New("proa chooses the name of a backup in a bucket: specify only s3://BUCKET/PREFIX")
	case cluster.Server != "" || cluster.ID == "":
		return schedule.Object{}, errors.New("only a running server uploads backups; they include the volumes of agents")
	}

	incarnation, err := etcd.Incarnation(l.Etcd())
	o := schedule.Object{Origin: schedule.OriginOf(cluster.ID, incarnation), Created: time.Now(), Contents: schedule.StateOnly}
	switch {
	case opts.Volumes && opts.AllowPartial:
		o.Contents = schedule.SomeVolumes
	case opts.Volumes:
		o.Contents = schedule.AllVolumes
	}
	return o, err
}

// takeOver ends the provisional state of the cluster's backups in a bucket or directory.
func (h owner) takeOver(ctx context.Context, opts command.BackupOptions, url string) error {
	cluster := config.PeekCluster(h.layout)
	if cluster.ID == "" || !etcd.HasState(h.layout.Etcd()) {
		return fmt.Errorf("%s has no embedded etcd: run --take-over on a server of the cluster", h.layout.Data)
	}
	incarnation, err := etcd.Incarnation(h.layout.Etcd())
	if err != nil {
		return err
	}
	if err := etcd.CheckCurrent(h.layout.Etcd()); err != nil {
		return err
	}

	store, _, err := locateBackups(ctx, h.layout, url, opts.S3Config)
	if err != nil {
		return err
	}
	defer store.Close()
	if err := store.TakeOver(ctx, schedule.OriginOf(cluster.ID, incarnation)); err != nil {
		return err
	}
	_, err = fmt.Fprintf(h.out, "a restore from %s now takes this cluster's latest backup\n", url)
	return err
}

// locateBackups opens the directory that url names or is in. It also returns the backup's name, if url has one.
func locateBackups(ctx context.Context, l layout.Layout, url, s3File string) (store *schedule.Store, name string, err error) {
	if !settings.IsBucket(url) {
		dir, err := filepath.Abs(url)
		return schedule.OpenDirectory(dir, diskspace.Reserve{}), "", err
	}
	place, err := settings.ParseBucket(url)
	if err != nil {
		return nil, "", err
	}
	if schedule.IsFile(place.Path) {
		place.Path, name = path.Split(place.Path)
		place.Path = strings.TrimSuffix(place.Path, "/")
	}
	store, err = openBucket(l, savedSettings(ctx, l), place, s3File)
	return store, name, err
}

// hasBackups reports whether an argument names a bucket, or a directory other than one that a restore has set aside.
func hasBackups(l layout.Layout, name, node string) bool {
	info, err := os.Stat(name)
	isSnapshot := name == "latest"
	return settings.IsBucket(name) || err == nil && info.IsDir() && !isSnapshot && restorer.FindSetAside(l, name, node) == ""
}

// downloadBackup makes the backup that url names, or the latest one below it, the source of a restore. It ignores the
// sequence numbers from below on, unless that is 0.
func (h owner) downloadBackup(
	ctx context.Context, opts command.RestoreOptions, url string, below int64, c *restorer.Config,
) (io.Closer, error) {
	store, name, err := locateBackups(ctx, h.layout, url, opts.S3Config)
	if err != nil {
		return nil, err
	}
	if name != "" && !opts.Before.IsZero() {
		return nil, errNoChoice
	}
	if name == "" {
		all, listErr := store.List(ctx)
		takeovers, err := store.Takeovers(ctx)
		if err := cmp.Or(listErr, err); err != nil {
			return nil, err
		}
		if all, err = backupsBefore(all, opts.Before, below); err != nil {
			return nil, fmt.Errorf("%s: %w", url, err)
		}
		latest, err := schedule.Latest(all, takeovers, config.PeekCluster(h.layout).ID)
		if lack, ok := errors.AsType[schedule.LacksVolumesError](err); ok && (opts.Contents || opts.Claim != "") {
			latest, err = lack.Last, nil // a restore continues with earlier ones if it lacks the claim
		} else if ok {
			err = adviseChoice(store, lack)
		} else if both, ok := errors.AsType[schedule.ProvisionalError](err); ok {
			err = fmt.Errorf("%w. Specify one of these URLs, or add --list to see all:\n  confirmed:    %s\n  provisional:  %s",
				err, store.URL(both.Confirmed.Name()), store.URL(both.Provisional.Name()))
		} else if err != nil && len(all) > 0 {
			err = fmt.Errorf("%w: add --list, and specify one of the URLs that it prints", err)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", url, err)
		}
		name = latest.Name()
		fmt.Fprintln(h.progress, "The latest backup"+describeBefore(opts.Before, below), "is", store.URL(name))
		if latest.Contents == schedule.SomeVolumes && len(all) > 1 {
			fmt.Fprintln(h.progress, "It may lack volumes that an earlier backup has; --list prints them all")
		}
	}
	content, err := store.Download(ctx, name, opts.Identity)
	c.File = store.URL(name)
	c.Source = content
	c.S3File = opts.S3Config
	c.Repositories = store.Repository
	return content, err
}

func adviseChoice(store *schedule.Store, lack schedule.LacksVolumesError) error {
	return fmt.Errorf("%w. Specify one of these URLs, or add --list to see all:\n  last:     %s\n  earlier:  %s\n"+
		"To combine them, restore the last one, and then the earlier one with --volumes --node NAME on each node that lacks its volumes",
		lack, store.URL(lack.Last.Name()), store.URL(lack.Earlier.Name()))
}

func (h owner) listBucket(ctx context.Context, opts command.RestoreOptions, url string) error {
	store, _, err := locateBackups(ctx, h.layout, url, opts.S3Config)
	if err != nil {
		return err
	}
	defer store.Close()
	all, err := store.List(ctx)
	if err == nil && len(all) == 0 {
		return fmt.Errorf("%s: there is no backup", url)
	}
	for _, o := range all {
		fmt.Fprintf(h.out, "%s  %s\n", store.URL(o.Name()), bytesText(o.Size))
	}
	return err
}

// reportResumedBackups tells the user of a restore where the cluster will upload to.
func reportResumedBackups(out io.Writer, l layout.Layout, b settings.Backup) {
	if !b.To.IsSet() {
		return
	}
	if b.To.Dir != "" && gateway.InContainer() {
		fmt.Fprintf(out, "a cluster in a container cannot resume its backups to %s: "+
			"start it with --backup-to s3://BUCKET/PREFIX, or with --backup-to=\"\"\n", b.To)
		return
	}
	how := "encrypted"
	if len(b.Recipients) == 0 {
		how = "once you pass --backup-recipients"
	} else if b.Recipients[0] == settings.NoEncryption {
		how = "not encrypted"
	}
	fmt.Fprintf(out, "the cluster resumes its backups to %s, %s; if this is a rehearsal, start it with --backup-to=\"\"\n", b.To, how)
	if len(etcd.Predecessors(l.Etcd())) == 0 {
		takeOver := datadir.Reader(l.Data).Line(advice.Run("backup " + b.To.String() + " --take-over"))
		fmt.Fprintln(out, "those backups are provisional; once this cluster has replaced the original, run:", takeOver)
	}
}

// backupLines returns the lines of the status about off-site backups.
func backupLines(b *control.Backup, now time.Time) (lines [][2]string) {
	if b == nil {
		return nil
	}

	text := "none yet in " + b.To
	if b.Last != "" {
		details := []string{bytesText(b.Size), "without volumes", "not encrypted"}
		if b.Volumes {
			details[1] = "with volumes"
		} else if b.Partial {
			details[1] = "with some volumes"
		}
		if b.Encrypted {
			details[2] = "encrypted"
		}
		age := duration.HumanDuration(now.Sub(b.Time)) + " ago"
		if b.Time.After(now.Add(time.Second)) {
			age = "dated " + b.Time.Local().Format(time.DateTime) + ", ahead of this host's clock,"
		}
		place := b.To
		if b.Local {
			place = b.Last
		}
		text = fmt.Sprintf("%s in %s (%s)", age, place, strings.Join(details, ", "))
	}
	if b.Uploader != "" {
		text += "; " + b.Uploader + " is uploading"
	}

	texts := []string{text}
	if b.Repository != "" {
		texts = append(texts, fmt.Sprintf("it has uploaded %s; its volumes are in %s", bytesText(b.Uploaded), b.Repository))
	}
	for _, line := range slices.Concat(texts, b.Problems, volumeTexts(b.Lacking), b.Notes) {
		lines = append(lines, [2]string{"backup", line})
	}
	return lines
}

func volumeTexts(records []control.BackupVolume) (texts []string) {
	for _, c := range records {
		described := archive.Record{Volume: c.Volume, Node: c.Node, Reason: c.Reason}
		described.Namespace, described.Name, _ = strings.Cut(c.Claim, "/")
		text := c.State + ": " + described.String()
		if c.LastConsistent > 0 {
			text += fmt.Sprintf("; its last good copy is in backup %06d", c.LastConsistent)
		}
		texts = append(texts, text)
	}
	return texts
}

// snapshotLines returns the lines of the status about this server's snapshots, which has none while they work.
func snapshotLines(all []control.BackupHealth) (lines [][2]string) {
	for _, health := range all {
		for _, alarm := range health.Alarms {
			if health.Schedule == control.SnapshotSchedule {
				lines = append(lines, [2]string{"snapshot", alarm.Message})
			}
		}
	}
	return lines
}
