package template

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// Flags returns the flags that a copied cluster inherits from its source, or nil if the copy already has saved flags.
// It returns an error for unprivileged and rootless callers, because running a copy requires root.
func Flags(c config.Config) (settings.Values, error) {
	if c.Template.From == "" {
		return nil, nil
	}
	if os.Geteuid() != 0 || rootless.Inside() {
		return nil, errors.New("--from: a copy runs in a network namespace that is attached to the host, which needs root: run the command with sudo")
	}
	from, err := locate(c.Template.From)
	if err != nil || !from.HoldsCluster() || !c.Ephemeral && fspath.Exists(persist.Path(c.Layout)) {
		return nil, err
	}
	saved, err := persist.Load(persist.Path(from))
	if err != nil {
		return nil, fmt.Errorf("--from %s: %w", c.Template.From, err)
	}
	return saved.Only(settings.Inherited.Has), nil
}

// checkFlags rejects flags that could make a copied cluster share state with its source.
func checkFlags(c config.Config) error {
	switch {
	case c.APIOnly || c.Nodes.Count > 1:
		return errors.New("a copied cluster has exactly one node: leave out --api-only and --nodes")
	case len(c.Etcd.Endpoints) > 0:
		return errors.New("a copied cluster uses the embedded etcd: leave out --etcd-servers")
	case config.RuntimeSocket(c.CRISocket) != "" || filepath.IsAbs(c.CNI.ConfDir):
		return errors.New("a copied cluster uses the built-in runtime and network: leave out --container-runtime-endpoint and --cni-conf-dir")
	}
	return nil
}
