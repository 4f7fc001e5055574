package lifecycle

import (
	"fmt"
	"path/filepath"

	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/host"
	"github.com/proa-project/proa/internal/config/layout"
)

// LocalNodeStart returns the shell command that starts the node in l, if that is a local node (an additional node on a
// server's host).
func LocalNodeStart(l layout.Layout) (command string, local bool) {
	server := host.ServerOf(l)
	if server == "" {
		return "", false
	}
	return fmt.Sprintf("proa up%s && proa node start %s%[1]s", datadir.Flag(server), filepath.Base(l.Data)), true
}

// RejectLocalNode returns an error if l belongs to an additional node on a server's host. Only that server may start
// and stop such a node.
func RejectLocalNode(l layout.Layout) error {
	if server := host.ServerOf(l); server != "" {
		return fmt.Errorf("%s is a local node of the cluster in %s: manage it with `proa node%s`", l.Data, server, datadir.Flag(server))
	}
	return nil
}
