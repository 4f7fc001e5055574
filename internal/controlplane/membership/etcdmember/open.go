package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"os"

	"go.etcd.io/etcd/client/pkg/v3/transport"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// Open starts the embedded etcd or connects to the external one. The caller must close a store that
// is not nil, even after an error.
func Open(ctx context.Context, cfg config.Config, saved config.Cluster) (*etcd.Store, error) {
	store, err := Start(ctx, cfg, saved)
	return store, Explain(err, cfg.Layout, saved)
}

// Start is Open without advice in its errors.
func Start(ctx context.Context, cfg config.Config, saved config.Cluster) (*etcd.Store, error) {
	c, err := etcdConfig(cfg, saved)
	if err != nil {
		return nil, err
	}
	_, err = os.Stat(cfg.Layout.ForceNewCluster())
	if c.ForceNewCluster = err == nil && c.Dir != ""; c.Peers != nil && c.Peers.Listener != nil && !c.ForceNewCluster {
		cfg.Progress("Starting etcd, with the majority of the cluster's servers")
	}
	store, err := etcd.Start(ctx, c)
	if err != nil {
		return nil, err
	}
	return store, fspath.RemoveIfExists(cfg.Layout.ForceNewCluster())
}

// etcdConfig returns the configuration of the embedded etcd, or of the external one that
// the user has named.
func etcdConfig(cfg config.Config, saved config.Cluster) (etcd.Config, error) {
	external := saved.Etcd
	if external == nil {
		peers, err := etcdPeers(cfg.Layout, saved)
		return etcd.Config{Dir: cfg.Layout.Etcd(), MustExist: saved.RanBefore(cfg.Layout), NoFsync: cfg.Parent != 0, Name: saved.Node, Peers: peers}, err
	}
	c := etcd.Config{Endpoints: external.Endpoints}
	if external.CAFile == "" && external.CertFile == "" && external.KeyFile == "" {
		return c, nil
	}
	info := transport.TLSInfo{TrustedCAFile: external.CAFile, CertFile: external.CertFile, KeyFile: external.KeyFile}
	var err error
	if c.TLS, err = info.ClientConfig(); err != nil {
		return c, fmt.Errorf("--etcd-cafile, --etcd-certfile, --etcd-keyfile: %w", err)
	}
	return c, nil
}

// Supervise returns an error when the embedded etcd stops, and nil when ctx is cancelled.
func Supervise(ctx context.Context, store *etcd.Store) error {
	select {
	case <-store.Done():
		return errors.New("etcd has stopped. If this server was removed from the cluster, `proa join` with a new server token adds it again, and `proa down --purge` removes what is left here")
	case <-ctx.Done():
		return nil
	}
}
