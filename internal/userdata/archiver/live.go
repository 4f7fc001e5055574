package archiver

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/snapshot"
)

// Live takes backups of a running server or agent.
type Live struct {
	Layout  layout.Layout
	Cluster *config.Cluster
	// Encryption returns the EncryptionConfiguration in effect, or nil. It fails unless that decrypts the Secrets.
	Encryption func(context.Context) ([]byte, error)
	S3File     string // the value of --s3-config
	// Offsite, if set, returns the settings of off-site backups that are in effect. Another server may have received their flags.
	Offsite func() settings.Backup
	// Ready returns an error while the server is starting.
	Ready func() error
	// Servers returns the addresses of the cluster's servers.
	Servers  func() []string
	Database func() (Database, error)
	// Template, if set, describes the node for copies of the backup.
	Template func() archive.Template
	// Pods returns nil until the node runs.
	Pods func() Pods
	// HostPaths, if set, returns an agent's records of its pods' hostPath volumes. On a server, package collector adds them.
	HostPaths func(context.Context) []archive.Record
	// Recipients, if set, returns whom the snapshot with that Info.Sequence is encrypted for.
	Recipients func(sequence int64) ([]age.Recipient, error)
}

// Write writes a backup of the cluster to w.
func (s Live) Write(ctx context.Context, w io.Writer, volumes, imageArchives bool) error {
	return s.write(ctx, w, archive.Write, volumes, imageArchives, s.volumeOptions(false, nil))
}

// WriteSelective writes the uncompressed base for package collector. It has volumes, as VolumeOptions describes.
func (s Live) WriteSelective(ctx context.Context, w io.Writer, request io.Reader) error {
	parent, err := repository.ReadParent(request)
	if err != nil {
		return err
	}
	return s.watching(ctx, w, s.volumeOptions(true, parent), func(ctx context.Context, w io.Writer, options VolumeOptions) error {
		return s.write(ctx, w, archive.WriteUncompressed, true, true, options)
	})
}

func (s Live) write(ctx context.Context, w io.Writer, encode archive.Encoding, volumes, imageArchives bool, options VolumeOptions) error {
	switch {
	case s.Cluster.Server != "" && volumes:
		return encode(w, func(w *archive.Writer) error {
			err := newArchiver(ctx, w, options).node(s.Layout, s.info())
			if options.Selective && s.HostPaths != nil {
				w.Records = append(w.Records, s.HostPaths(ctx)...)
			}
			return err
		})
	case s.Cluster.Server != "":
		return fmt.Errorf("this host is an agent of the cluster at %s, and has only volumes: run `proa backup` on a server",
			s.Cluster.Server)
	case s.Cluster.Etcd != nil:
		return fmt.Errorf("the cluster's state is in the external etcd at %v: back it up with `etcdctl snapshot save`, "+
			"and copy the keys and settings from %s (pki, cluster.json, *.yaml)",
			s.Cluster.Etcd.Endpoints, s.Layout.Data)
	}
	if err := s.Ready(); err != nil {
		return err
	}
	encryption, err := s.Encryption(ctx)
	if err != nil {
		return fmt.Errorf("it could not be restored: %w", err)
	}

	src := Source{
		Layout: s.Layout, Encryption: encryption, S3File: s.S3File, ImageArchives: imageArchives,
		Info: s.info(), Database: s.Database,
	}
	src.Info.Volumes = volumes
	src.Info.Servers = s.Servers()
	src.Info.Sequence = snapshot.NextSequence(s.Layout.Snapshots())
	src.Info.Flags = s.offsiteFlags()
	if s.Template != nil {
		src.Info.Template = s.Template()
	}
	return encode(w, func(w *archive.Writer) error { return newArchiver(ctx, w, options).cluster(src) })
}

func (s Live) info() archive.Info {
	return archive.Info{Format: layout.Format, Version: version.Proa, Cluster: s.Cluster.ID, Node: s.Cluster.Node, Created: time.Now().UTC()}
}

func (s Live) pods() Pods {
	if s.Pods == nil {
		return nil
	}
	return s.Pods()
}

// Reserve returns the space that the node's eviction thresholds require on the disk of the data directory.
func (s Live) Reserve() diskspace.Reserve {
	var disk unix.Statfs_t
	pods := s.pods()
	if pods == nil || unix.Statfs(s.Layout.Data, &disk) != nil {
		return diskspace.Reserve{}
	}
	return diskspace.Reserve{Dir: s.Layout.Data, Bytes: pods.KeepFree(int64(disk.Blocks) * disk.Bsize)}
}

// ReservedBytes returns the size of the Reserve.
func (s Live) ReservedBytes() int64 { return s.Reserve().Bytes }

func (s Live) volumeOptions(selective bool, parent *repository.Parent) VolumeOptions {
	return VolumeOptions{Pods: s.pods(), Selective: selective, Reserve: s.Reserve(), Parent: parent}
}

func (s Live) offsiteFlags() settings.Values {
	if s.Offsite == nil {
		return nil
	}
	return settings.Settings{Backup: s.Offsite()}.Values().Only(isOffsiteFlag)
}

// WriteVolumes writes a selective backup of this node's volumes to w.
func (s Live) WriteVolumes(ctx context.Context, w io.Writer, request io.Reader) error {
	parent, err := repository.ReadParent(request)
	if err != nil {
		return err
	}
	return s.watching(ctx, w, s.volumeOptions(true, parent), func(ctx context.Context, w io.Writer, options VolumeOptions) error {
		return WriteVolumes(ctx, w, s.Layout, s.info(), options)
	})
}

// Schedule returns the schedule of the cluster's snapshots.
func (s Live) Schedule(interval time.Duration, health *snapshot.Health, log *slog.Logger) snapshot.Schedule {
	return snapshot.Schedule{
		Dir: s.Layout.Snapshots(), Interval: interval, Foreign: s.Layout.Predates, Health: health, Now: time.Now, Log: log,
		Write: func(ctx context.Context, path string) (err error) {
			file := archive.File{Path: path, Reserve: s.Reserve()}
			if s.Recipients != nil {
				if file.Recipients, err = s.Recipients(snapshot.NextSequence(s.Layout.Snapshots())); err != nil {
					return err
				}
			}
			_, err = file.Write(func(w io.Writer) error { return s.Write(ctx, w, false, false) })
			return err
		},
	}
}

func isOffsiteFlag(name string) bool { return strings.HasPrefix(name, "backup-") }
