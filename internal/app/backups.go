package app

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"filippo.io/age"
	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/runtime/registry"
	"github.com/proa-project/proa/internal/sys/wallclock"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/collector"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/schedule"
	"github.com/proa-project/proa/internal/userdata/schedule/alarm"
	"github.com/proa-project/proa/internal/userdata/snapshot"
	"github.com/proa-project/proa/internal/userdata/usage"
)

// hasOffsiteBackups reports whether this is a server of a cluster with scheduled off-site backups.
func (s *system) hasOffsiteBackups() bool {
	return s.role.hasControlPlane() && s.config.Backup.To.IsSet()
}

// hasSnapshots reports whether this is a server that writes snapshots.
func (s *system) hasSnapshots() bool {
	return s.role.hasControlPlane() && s.cluster.Etcd == nil && s.config.SnapshotInterval > 0
}

// startBackups starts the snapshots, and the alarms of all backups. The off-site backups start with the controllers.
func (s *system) startBackups(ctx context.Context, components *errgroup.Group) {
	if s.hasSnapshots() {
		components.Go(func() error {
			return s.backups().Schedule(s.config.SnapshotInterval, &s.controlPlane.snapshots, s.log).Run(ctx)
		})
	}
	if s.hasOffsiteBackups() {
		if err := etcd.NoteHome(s.layout.Etcd()); err != nil {
			s.log.Warn("Failed to record this host, so a clone of it may pass for it", "err", err)
		}
		components.Go(func() error { s.offsiteBackups().Enroll(ctx); return nil })
	}
	if !s.hasSnapshots() && !s.hasOffsiteBackups() {
		return
	}

	components.Go(func() error {
		client, err := corev1client.NewForConfig(s.controlPlane.api.get().LoopbackConfig())
		if err != nil {
			return err
		}
		events := kubeclient.NewEventSink(ctx, client).NewRecorder(scheme.Scheme, v1.EventSource{Component: "proa-backup", Host: s.cluster.Node})
		node := &v1.ObjectReference{APIVersion: "v1", Kind: "Node", Name: s.cluster.Node, UID: types.UID(s.cluster.Node)}
		monitor := alarm.Monitor{
			Health: func(ctx context.Context) []control.BackupHealth {
				_, health := s.backupStatus(ctx)
				return health
			},
			Event: func(kind, reason, message string) { events.Event(node, kind, reason, message) },
		}
		monitor.Run(ctx)
		return nil
	})
}

// backupStatus returns the state of the off-site backups, or nil, and the health of all schedules.
func (s *system) backupStatus(ctx context.Context) (status *control.Backup, all []control.BackupHealth) {
	if s.hasOffsiteBackups() {
		var health control.BackupHealth
		status, health = s.offsiteBackups().Status(ctx)
		all = append(all, health)
	}
	if s.hasSnapshots() {
		state := s.controlPlane.snapshots.State()
		health := control.BackupHealth{Schedule: control.SnapshotSchedule, LastSuccess: state.Last}
		if state.Failure != nil {
			health.Alarmf(control.BackupFailed, "failed: %s", strings.Join(strings.Fields(state.Failure.Error()), " "))
		}
		health.CheckOverdue(s.config.SnapshotInterval, s.began.Add(snapshot.FirstDelay), wallclock.System.Now())
		all = append(all, health)
	}
	return status, all
}

func (s *system) offsiteBackups() schedule.Schedule {
	store := s.controlPlane.etcd.get()
	schedule := schedule.Schedule{
		Settings: s.config.Backup.Complete(), Origin: schedule.OriginOf(s.cluster.ID, store.Incarnation()), Node: s.cluster.Node,
		Etcd: store.Client(), Open: s.openBucket, Write: s.writeOffsiteBackup, Stored: s.noteBackup,
		Local:   schedule.Local{Dir: s.layout.Snapshots(), Index: archive.Index(s.layout.BackupIndex()), Reserve: s.backups().Reserve},
		Started: s.began, Now: wallclock.System.Now, Log: s.log,
		Key: func() (*age.HybridIdentity, error) {
			return s.controlPlane.backupKey.Renew(etcd.BackupKey(s.layout.Etcd()), s.retirements)
		},
		LiveServers:  func() int { return len(s.controlPlane.servers.get().Names()) },
		EarlierKeys:  s.controlPlane.backupKey.Earlier,
		Predecessors: etcd.Predecessors(s.layout.Etcd()),
		Retirements:  s.retirements,
		IsClone:      func() bool { return etcd.IsClone(s.layout.Etcd()) },
		AdoptClone:   func() error { return etcd.Rehome(s.layout.Etcd()) },
		Ready:        func() bool { return s.checkReady() == nil && !s.controlPlane.settings.get().Changing() },
	}
	schedule.Settings.S3Config = s.config.S3File()
	return schedule
}

func (s *system) openBucket() (*schedule.Store, error) {
	if dir := s.config.Backup.To.Dir; dir != "" {
		return schedule.OpenDirectory(dir, s.backups().Reserve()), nil
	}
	proxy, err := s.proxy.Effective()
	if err != nil {
		return nil, err
	}
	return schedule.Open(s.config.Backup.To, s.config.S3File(), proxy)
}

// writeOffsiteBackup is the Write of the schedule.
func (s *system) writeOffsiteBackup(
	ctx context.Context, w io.Writer, contents schedule.Contents, open func() (*repository.Increment, error),
) ([]archive.Record, error) {
	if contents == schedule.StateOnly {
		return nil, s.backups().Write(ctx, w, false, true)
	}
	access, err := connect.Local(ctx, s.layout)
	if err != nil {
		return nil, err
	}
	records, err := collector.BackupInto(ctx, w, access, s.layout, contents == schedule.SomeVolumes, open)
	if errors.As(err, new(collector.IncompleteError)) {
		return nil, schedule.ErrIncomplete
	}
	return records, err
}

// noteBackup is the Stored of the schedule.
func (s *system) noteBackup(ctx context.Context, began time.Time, records []archive.Record) string {
	access, err := connect.Local(ctx, s.layout)
	if err != nil {
		s.log.Warn("Failed to describe a backup", "err", err)
		return ""
	}

	left, err := collector.FindLeftOut(ctx, access, s.layout, registry.HasImages(s.layout))
	if err := errors.Join(err, usage.NoteBackup(ctx, access, began, records)); err != nil {
		s.log.Warn("Failed to describe a backup", "err", err)
	}
	return left.Summary()
}
