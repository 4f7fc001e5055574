package podnet

import (
	"errors"
	"path/filepath"
	"runtime"

	"github.com/proa-project/proa/internal/sys/sysctl"
)

// conntrackSettings is the folder of the kernel's settings of connection tracking.
const conntrackSettings = "/proc/sys/net/netfilter"

// raiseConntrackLimits raises the limits that are lower than kube-proxy's. With the kernel's own a
// connection to a service that one side has closed is forgotten after a minute, and hangs.
func raiseConntrackLimits(dir string) error {
	return errors.Join(
		sysctl.Raise(filepath.Join(dir, "nf_conntrack_tcp_timeout_close_wait"), 3600),
		sysctl.Raise(filepath.Join(dir, "nf_conntrack_max"), max(32768*runtime.NumCPU(), 131072)),
	)
}
