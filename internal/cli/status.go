package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/cluster/access/userconfig"
	"github.com/proa-project/proa/internal/cluster/operation/gateway"
	"github.com/proa-project/proa/internal/cluster/server/startup"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/sys/process"
)

func (h onHost) Status(ctx context.Context, opts command.StatusOptions, _ []string) error {
	nodes := nodeSelection{opts.NodeOptions, h.find}
	if nodes.given() && opts.Wait > 0 {
		return errors.New("--wait applies only to this host's node; for others, use `kubectl wait --for=condition=Ready node/NAME`")
	}
	if nodes.given() {
		return statusOfNodes(ctx, h.out, nodes, opts.Output)
	}
	l, err := h.find()
	if err != nil {
		return err
	}
	status, err := awaitStatus(ctx, l, opts.Wait)
	if errors.Is(err, control.ErrNotRunning) {
		status = control.Status{DataDir: l.Data, Version: version.Proa}
	} else if err != nil {
		return err
	}
	status = gateway.AsSeenByClient(status)
	status.Ready = status.Usable()
	if err := printStatus(h.out, status, opts.Output); err != nil {
		return err
	}
	if !status.Working() {
		return process.ErrReported
	}
	return nil
}

// awaitStatus returns the node's status once it is ready, or after the timeout.
func awaitStatus(ctx context.Context, l layout.Layout, timeout time.Duration) (control.Status, error) {
	for deadline := time.Now().Add(timeout); ; time.Sleep(50 * time.Millisecond) {
		status, err := hostStatus(ctx, l)
		if err == nil && status.Usable() || ctx.Err() != nil || !time.Now().Before(deadline) {
			return status, err
		}
	}
}

// hostStatus returns the status of this host's node. An unprivileged user gets it through the API server.
func hostStatus(ctx context.Context, l layout.Layout) (control.Status, error) {
	status, err := control.Dial(l.Control()).Status(ctx)
	if !errors.Is(err, control.ErrNotRoot) {
		return status, err
	}
	access, err := connect.AsCaller(userconfig.CallersFiles(), l)
	if err != nil {
		return status, err
	}
	return access.HostStatus(ctx, l)
}

func printStatus(w io.Writer, s control.Status, format command.Output) error {
	if format == command.JSON {
		return command.WriteJSON(w, s)
	}
	if !s.Running {
		_, err := fmt.Fprintf(w, "proa is not running (data in %s). Start it with: %s\n", s.DataDir, datadir.Reader(s.DataDir).Line(advice.Run("up")))
		return err
	}
	for _, line := range describe(s, stateOf(s)) {
		if line[1] == "" {
			continue
		}
		if line[0] != "localhost" { // it has arrows of its own, and escapes its parts
			line[1] = printable.Inert(line[1])
		}
		if _, err := fmt.Fprintf(w, "%-11s %s\n", line[0], line[1]); err != nil {
			return err
		}
	}
	return nil
}

func stateOf(s control.Status) string {
	switch {
	case !s.Running:
		return "unreachable"
	case s.Expired:
		return "certificate expired"
	case s.NoQuorum:
		return "no quorum"
	case s.NotReady:
		return "NotReady"
	case s.Stage == startup.Stopping:
		return "stopping"
	case !s.Ready:
		return "starting"
	case s.SafeMode != nil:
		return "safe mode"
	}
	return "ready"
}

// describe returns the lines of the status, each a name and a value. Lines with an empty
// value are not printed.
func describe(s control.Status, state string) [][2]string {
	lines := [][2]string{{"node", s.Node + " (" + state + ")"}, {"API server", s.APIServer}, {"kubeconfig", s.Kubeconfig}}
	if s.APIOnly {
		lines[0], s.CRISocket = [2]string{"mode", "API only (" + state + ")"}, ""
	} else if s.APIServer == "" { // only the container runtime is running
		lines = [][2]string{{"runtime", s.CRISocket + " (" + state + ")"}}
	}
	lines = append(lines, [2]string{"servers", serversText(s)})
	lines = append(lines, [2]string{"floating IP", floatingText(s.FloatingIP)})
	lines = append(lines, [2]string{"localhost", localhostText(s.Localhost)})
	lines = append(lines, exposureLines(s)...)
	lines = append(lines, [2]string{"registry", s.Registry + s.RegistryProblem})
	lines = append(lines, backupLines(s.Backup, time.Now())...)
	lines = append(lines, snapshotLines(s.BackupHealth)...)
	for _, text := range append([]string{s.KubeletPathsProblem, s.EncryptionWarning, s.CRISocketProblem}, s.CNIProblems...) {
		lines = append(lines, [2]string{"warning", text})
	}
	for _, stall := range s.Stalls {
		lines = append(lines, [2]string{"warning", stall})
	}
	for _, running := range s.Drills {
		lines = append(lines, [2]string{"drill", running})
	}
	for _, text := range append([]string{s.Settings.Progress(), s.Settings.RolledBack}, s.Settings.Differences...) {
		lines = append(lines, [2]string{"settings", text})
	}
	for _, addon := range s.FailedAddons {
		lines = append(lines, [2]string{"add-on", addon.File + ": " + addon.Error})
	}
	processes := fmt.Sprintf("proa %d, keeper %d", s.PID, s.KeeperPID)
	if s.KeeperPID == 0 { // an external container runtime is in use
		processes = fmt.Sprintf("proa %d", s.PID)
		lines = append(lines, [2]string{"runtime", s.CRISocket})
	}
	return append(lines, [2]string{"data", s.DataDir}, [2]string{"proxy", s.Proxy}, [2]string{"processes", processes}, [2]string{"version", s.Version}, [2]string{"expires", expires(s.Expiry)}, [2]string{"problem", s.Problem})
}

// serversText lists the servers of a multi-server cluster, and how many more failures the cluster can tolerate.
func serversText(s control.Status) string {
	if len(s.Servers) < 2 {
		return ""
	}
	names := s.Servers
	if len(s.Members) > 0 { // Members is empty with an external etcd
		names = nil
	}
	for _, m := range s.Members {
		names = append(names, m.Name+memberState(m))
	}
	text := strings.Join(names, ", ")
	switch {
	case s.NoQuorum:
		return fmt.Sprintf("%s; a quorum needs %d", text, s.Quorum)
	case s.Quorum == len(s.Servers):
		return text + "; " + twoServers
	case len(s.Members) == 0:
		return text
	case s.Spare() < 1:
		return text + "; one more failure stops the API"
	}
	return fmt.Sprintf("%s; %d may fail", text, s.Spare())
}

func memberState(m control.Member) string {
	switch {
	case m.DiskFull && !m.Reachable:
		return " (disk full, unreachable)"
	case m.DiskFull:
		return " (disk full)"
	case !m.Reachable:
		return " (unreachable)"
	case m.Joining:
		return " (joining)"
	case m.Leader:
		return " (leader)"
	}
	return ""
}

const twoServers = "with two, the loss of either stops the API: add a third"

// expires describes when the cluster's certificates expire; "" if there are none.
func expires(e control.Expiry) string {
	if e.Authority.IsZero() {
		return ""
	}
	return fmt.Sprintf("certificates on %s (renewed automatically), CA on %s", e.Certificate.Format(time.DateOnly), e.Authority.Format(time.DateOnly))
}
