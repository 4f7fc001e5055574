package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/proa-project/proa/internal/cli"
	"github.com/proa-project/proa/internal/cluster/backup"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/controlplane/etcd"
)

// backup writes a backup of the cluster to w.
func (s *server) backup(ctx context.Context, w io.Writer, volumes bool) error {
	s.mu.Lock()
	ready := s.ready
	s.mu.Unlock()
	switch {
	case s.cluster.Server != "":
		return fmt.Errorf("this machine is a node of the cluster at %s: run `proa backup` on the machine of that server", s.cluster.Server)
	case s.cluster.Etcd != nil:
		return fmt.Errorf("the cluster's state is in the external etcd at %v: back it up with `etcdctl snapshot save`, and copy the keys and settings from %s (pki, cluster.json, *.yaml)",
			s.cluster.Etcd.Endpoints, s.layout.Data)
	case !ready:
		return errors.New("the cluster is still starting: try again when `proa status` says ready")
	}
	encryption, err := s.encryptionFile()
	if err != nil {
		return err
	}
	return backup.Write(ctx, w, backup.Source{
		Layout: s.layout, EncryptionFile: encryption,
		Info: backup.Info{
			Format: layout.Format, Version: version.Proa, Cluster: s.cluster.ID, Node: s.cluster.Node, Created: time.Now().UTC(), Volumes: volumes,
		},
		Snapshot: func() (backup.Database, error) { return s.etcd.Snapshot() },
	})
}

// snapshots returns the schedule of the cluster's snapshots.
func (s *server) snapshots() backup.Schedule {
	return backup.Schedule{
		Dir: s.layout.Snapshots(), Interval: s.config.SnapshotInterval, Now: time.Now, Log: s.log,
		Write: func(ctx context.Context, path string) error {
			_, err := backup.WriteFile(path, func(w io.Writer) error { return s.backup(ctx, w, false) })
			return err
		},
	}
}

// Restore replaces the cluster in a data folder by that of a backup. No server may run.
func Restore(ctx context.Context, c cli.RestoreConfig) (cli.Restored, error) {
	unknown, err := c.Layout.UnknownFiles()
	if err == nil && len(unknown) > 0 {
		err = fmt.Errorf("%s holds no cluster, but %v: name an empty folder with --data-dir", c.Layout.Data, unknown)
	}
	if err != nil {
		return cli.Restored{}, err
	}
	if err := c.Layout.Make(); err != nil {
		return cli.Restored{}, err
	}
	unlock, err := awaitLock(ctx, c.Layout.Lock())
	if err != nil {
		return cli.Restored{}, err
	}
	defer unlock()
	var state etcd.State
	result, err := backup.Restore(ctx, backup.RestoreConfig{
		Layout: c.Layout, File: c.File, SettingsOnly: c.SettingsOnly, Progress: c.Progress,
		Database: func(file, dir string) (err error) {
			state, err = etcd.Restore(file, dir, slog.New(slog.DiscardHandler))
			return err
		},
	})
	return cli.Restored{Created: result.Info.Created, Node: result.Info.Node, Volumes: result.Info.Volumes, Keys: state.Keys, Replaced: result.Replaced}, err
}
