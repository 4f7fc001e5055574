package podnet

import (
	"errors"
	"path/filepath"
	"runtime"

	"github.com/proa-project/proa/internal/sys/sysctl"
)

// conntrackSettings is the directory of the conntrack sysctls.
const conntrackSettings = "/proc/sys/net/netfilter"

// raiseConntrackLimits raises any limits that are below kube-proxy's. With the kernel's defaults, a half-closed Service
// connection expires after a minute and then hangs.
func raiseConntrackLimits(dir string) error {
	return errors.Join(
		sysctl.Raise(filepath.Join(dir, "nf_conntrack_tcp_timeout_close_wait"), 3600),
		sysctl.Raise(filepath.Join(dir, "nf_conntrack_max"), max(32768*runtime.NumCPU(), 131072)),
	)
}
