package host

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/cni"
)

// SelectRuntime resolves the container runtime and the CNI plugins in c, and saves the choice in
// cluster.json. fromFile is the endpoint in the kubelet configuration.
func SelectRuntime(c *config.Config, saved *config.Cluster, fromFile string) (err error) {
	c.CRISocket = config.RuntimeSocket(c.CRISocket, fromFile, saved.Runtime)
	if c.CNI, err = config.ResolveCNI(c.CNI, saved.CNI, c.CRISocket); err != nil {
		return err
	}
	if c.CRISocket == saved.Runtime && reflect.DeepEqual(c.CNI, saved.CNI) {
		return nil
	}
	if err := checkNoPods(c.Layout, saved.CNI, c.CNI); err != nil {
		return err
	}
	saved.Runtime, saved.CNI = c.CRISocket, c.CNI
	if _, err := os.Stat(c.Layout.Cluster()); err != nil {
		return nil // the node has not joined yet; the choice is saved when it joins
	}
	return saved.Save(c.Layout.Cluster())
}

// checkNoPods rejects a switch between the built-in network and CNI plugins while pods are still attached, because the
// new network would hand out IP addresses that those pods are using.
func checkNoPods(l layout.Layout, before, now config.CNI) error {
	if (before.ConfDir == "") == (now.ConfDir == "") {
		return nil
	}
	attached := cni.Attached(l.CNI())
	if before.ConfDir == "" {
		sandboxes, err := filepath.Glob(filepath.Join(l.Network(), "*.json"))
		if err != nil {
			return err
		}
		attached = len(sandboxes)
	}
	if attached == 0 {
		return nil
	}
	return fmt.Errorf("--cni-conf-dir: %d pods on this node still use the previous network: stop them with `proa down`, then start the cluster again with the new one", attached)
}
