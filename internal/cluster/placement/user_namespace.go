package placement

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cluster/isolation/rootless"
	"github.com/proa-project/proa/internal/cluster/operation/service"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/config/nodespec"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/notice"
	"github.com/proa-project/proa/internal/sys/process"
)

// RootlessRunCommand is the hidden command that calls rootless.Run.
const RootlessRunCommand = "rootless-run"

// inUserNamespace runs a command as root in the namespaces of package rootless, where it proceeds as on a host.
type inUserNamespace struct{ onHost }

func (inUserNamespace) Enter(ctx context.Context, c config.Config, cmd Command) (bool, error) {
	if os.Geteuid() == 0 {
		return false, nil
	}
	if err := datadir.CheckOwner(c.Layout); err != nil {
		return true, err
	}
	if cmd.Purpose == Start || cmd.Purpose == Serve {
		if err := checkRootlessRanges(c, cmd.Progress); err != nil {
			return true, err
		}
	}
	child, err := rootlessChild(ctx, c, cmd)
	if err != nil {
		return true, err
	}
	if cmd.Purpose == Serve {
		return true, unix.Exec(child.Path, child.Args, child.Env)
	}

	err = child.Run()
	keepsRunning := err == nil && cmd.Purpose == Start && c.Plan.Lifetime == plan.Persistent
	if keepsRunning && rootless.ManagedBySystemd() && !rootless.Lingers() {
		cmd.Progress.Infof("The cluster stops when you log out. To keep it running and start it at boot, run: loginctl enable-linger")
	}
	return true, process.ExitCodeOf(err)
}

// checkRootlessRanges rejects a new cluster whose addresses would lead to one of root's. An existing one gets a warning,
// because root's has come later, and cannot see it.
func checkRootlessRanges(c config.Config, progress notice.Func) error {
	if existing := config.PeekCluster(c.Layout).Ranges.All(); len(existing) > 0 {
		if err := cidrs.CheckUnclaimed(existing); err != nil {
			progress.Warnf("%v: create one of the two again with other ranges", err)
		}
		return nil
	}
	return CheckRequestedRanges(c.Settings)
}

// CheckRequestedRanges returns an error if the ranges of a new rootless cluster or container lead to a cluster of root's.
func CheckRequestedRanges(s settings.Settings) error {
	if err := cidrs.CheckUnclaimed(slices.Concat(s.ClusterCIDRs, s.ServiceCIDRs)); err != nil {
		return fmt.Errorf("%w: choose another --cluster-cidr or --service-cidr", err)
	}
	return nil
}

// rootlessChild checks the host, and returns the process that takes a command over.
func rootlessChild(ctx context.Context, c config.Config, cmd Command) (*exec.Cmd, error) {
	if cmd.Handover != nil && takesAnyPort(c) { // the port is forwarded before the server starts
		free, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		_ = free.Close() // it has no connections
		c.APIPort = portOf(free)
		cmd.Handover.Values["api-port"] = []string{strconv.Itoa(c.APIPort)}
	}
	if cmd.Purpose == Start && cmd.Handover != nil {
		cmd.Args = nil
	}

	namespaces := namespacesFor(c, cmd.Purpose)
	if cmd.Handover != nil { // other commands have no settings
		namespaces.Mapped = mappedPorts(c)
	}
	if namespaces.Lifetime == rootless.Lasting && !namespaces.Exist() {
		if err := CheckRootless(namespaces.APIPort); err != nil {
			return nil, fmt.Errorf("the cluster cannot run without root:\n%w", err)
		}
	}
	encoded, err := json.Marshal(namespaces)
	if err := cmp.Or(err, c.Layout.CheckFree(namespaces.Run)); err != nil {
		return nil, err
	}

	binary := process.Executable()
	line := cmd.line(binary, c.Layout)
	if path, err := exec.LookPath("proa"); err == nil && path == binary {
		line[0] = "proa" // messages that suggest commands then use the short name
	}
	line = rootless.InScope(append([]string{binary, RootlessRunCommand, string(encoded)}, line...), service.For(c.Layout).Name)

	child := exec.CommandContext(ctx, line[0], line[1:]...)
	child.Env, child.Stdin, child.Stdout, child.Stderr = cmd.environment(), cmd.In, cmd.Out, cmd.Err
	child.Cancel = process.Terminate(child)
	return child, child.Err
}

// mappedPorts returns rootless.Config.Mapped.
func mappedPorts(c config.Config) map[string][]int {
	mapped := map[string][]int{}
	ports, _ := nodespec.ParsePorts(c.Node.Ports) // the server reports an error
	for _, p := range ports {
		protocol := "tcp"
		if p.UDP {
			protocol = "udp"
		}
		mapped[protocol] = append(mapped[protocol], int(p.Host.Port()))
	}
	return mapped
}

func namespacesFor(c config.Config, purpose Purpose) rootless.Config {
	n := rootless.Config{Data: c.Layout.Data, Run: c.Layout.UserRun(), User: os.Getuid(), Lifetime: rootless.Temporary}
	switch purpose {
	case UseNetwork:
		n.APIPort = config.APIPortOf(c)
	case Stop:
		n.Lifetime = rootless.Ending
	case Start, Serve:
		n.Lifetime, n.APIPort, n.NodePorts = rootless.Lasting, config.APIPortOf(c), c.NodePorts.String()
		if c.Plan.ForwardsOnlyAPI() {
			n.OnlyAPIAt = c.APIAddresses()[0]
		}
	}
	return n
}
