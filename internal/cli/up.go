package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/kubeconfig"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/diagnose/doctor"
	"github.com/proa-project/proa/internal/sys/systemd"
)

func newUp(findCluster clusterFinder) *cobra.Command {
	var c ServerConfig
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Start the cluster; returns when its node is Ready",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if c.Layout, err = findCluster(); err != nil {
				return err
			}
			switch {
			case c.Ephemeral:
				return upEphemeral(cmd, c)
			case c.APIOnly:
				return errAPIOnly
			}
			return up(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), c, serverArguments("server", c.Layout, cmd.Flags()))
		},
	}
	serverFlags(cmd, &c)
	serviceFlag(cmd.Flags(), &c)
	ephemeralFlags(cmd.Flags(), &c)
	return cmd
}

// serviceFlag adds --service to a command that starts a server in the background.
func serviceFlag(f *pflag.FlagSet, c *ServerConfig) {
	f.BoolFunc("service", "have systemd run it, now and after every boot; =false: run it until the next boot (default: where systemd runs)", func(text string) error {
		wanted, err := strconv.ParseBool(text)
		c.NoService = !wanted
		return err
	})
}

// up starts the server with the arguments if it does not run, waits until the node is
// Ready, and gives the user's kubectl access.
func up(ctx context.Context, out, progress io.Writer, c ServerConfig, args []string) error {
	if c.Kubeconfig != "" && c.Kubeconfig != "-" {
		if err := kubeconfig.Check(c.Kubeconfig); err != nil {
			return err
		}
	}
	client := control.Dial(c.Layout.Control())
	began := time.Now()
	status, err := client.Status(ctx)
	switch {
	case err == nil && c.Join.Server != "" && status.APIServer != c.Join.Server:
		return fmt.Errorf("a node of the cluster at %s already uses %s. If %s is another address of that cluster: %s, then the same command again (pods go on). "+
			"For another cluster, name another folder with --data-dir, or run `proa down --purge` first",
			status.APIServer, c.Layout.Data, c.Join.Server, stopCommand(ctx, c.Layout, status.PID))
	case err == nil && c.APIPort != 0 && !strings.HasSuffix(status.APIServer, fmt.Sprintf(":%d", c.APIPort)):
		return fmt.Errorf("the cluster in %s runs already, with its API server at %s; run `proa down` first to change --api-port", c.Layout.Data, status.APIServer)
	case errors.Is(err, control.ErrNotRunning):
		if err := checkMachine(progress, c); err != nil {
			return err
		}
		start := startDetached
		if !c.NoService && serviceOf(c.Layout).possible() {
			start = startService
		}
		if err := start(ctx, progress, c, args); err != nil {
			return err
		}
	case err != nil:
		return err
	default:
		tellDifference(ctx, progress, c.Layout, status, args)
	}
	status, err = awaitReady(ctx, progress, client)
	if errors.Is(err, errEndedEarly) {
		log := c.Layout.ServerLog()
		if s, known := knownService(ctx, c.Layout); known {
			log = s.log()
		}
		return fmt.Errorf("%w\nThe server's log: %s", err, log)
	}
	if err != nil {
		return err
	}
	if c.Kubeconfig == "-" {
		return printKubeconfig(out, c.Layout)
	}
	if status.Problem != "" {
		fmt.Fprintf(out, "node %s runs, but %s\n", status.Node, status.Problem)
	} else {
		fmt.Fprintf(out, "node %s is Ready after %.1f s\n", status.Node, time.Since(began).Seconds())
	}
	if c.Join.Server != "" && len(status.Servers) > 0 {
		fmt.Fprintf(out, "it is a server of the cluster too, beside %s\n", strings.Join(slices.DeleteFunc(slices.Clone(status.Servers), func(name string) bool { return name == status.Node }), ", "))
	}
	if len(status.Servers) == 2 && status.Quorum == 2 {
		fmt.Fprintf(progress, "The cluster has two servers. %s\n", strings.ToUpper(twoServers[:1])+twoServers[1:])
	}
	if status.Kubeconfig == "" {
		fmt.Fprintf(out, "its cluster's server is %s\n", status.APIServer)
		return nil
	}
	return configureKubectl(ctx, out, progress, c)
}

// tellDifference prints what the running server lacks of what was asked for, if anything, and how to change that.
func tellDifference(ctx context.Context, w io.Writer, l layout.Layout, running control.Status, args []string) {
	if unused := unusedFlags(runningArguments(running.PID), args); len(unused) > 0 {
		fmt.Fprintf(w, "The server runs already, without %s. To change that: %s, then the same command again (pods go on)\n", strings.Join(unused, " "), stopCommand(ctx, l, running.PID))
	} else if running.Version != version.Proa {
		fmt.Fprintf(w, "The server is still %s. To run %s: %s (pods go on)\n", running.Version, version.Proa, restartCommand(ctx, l, running.PID))
	}
}

// runningArguments returns the arguments of a running process, or nil if it has ended or
// they can't be read.
func runningArguments(pid int) []string {
	cmdline, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil || len(cmdline) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(cmdline), "\x00"), "\x00")
}

// unusedFlags returns the flags among args that a server with the arguments running does not
// have. It returns none where running is unknown, and leaves out --api-port, which the
// cluster remembers.
func unusedFlags(running, args []string) []string {
	if running == nil {
		return nil
	}
	known := "=" + strings.Join(running, "=") + "=" // a flag's value may be an argument of its own
	var unused []string
	for _, arg := range args {
		if strings.HasPrefix(arg, "--") && !strings.HasPrefix(arg, "--api-port=") && !strings.Contains(known, "="+arg+"=") {
			unused = append(unused, arg)
		}
	}
	return unused
}

// stopCommand returns what ends a running server and leaves its pods running.
func stopCommand(ctx context.Context, l layout.Layout, pid int) string {
	return cmp.Or(serviceCommand(ctx, l, "stop"), fmt.Sprintf("kill %d", pid))
}

// restartCommand returns what restarts a running server with the program of today.
func restartCommand(ctx context.Context, l layout.Layout, pid int) string {
	return cmp.Or(serviceCommand(ctx, l, "restart"), fmt.Sprintf("kill %d, then %s up%s", pid, programName(), dataDirFlag(l.Data)))
}

// serviceCommand returns the systemctl command with a verb for the server's service, or "" if it has none.
func serviceCommand(ctx context.Context, l layout.Layout, verb string) string {
	s, known := knownService(ctx, l)
	switch {
	case !known:
		return ""
	case s.manager == systemd.User:
		return "systemctl --user " + verb + " " + s.name()
	}
	return "systemctl " + verb + " " + s.name()
}

// checkMachine prints what keeps this machine from running a node, and returns an error if
// there is anything.
func checkMachine(w io.Writer, c ServerConfig) error {
	if c.APIOnly {
		return nil
	}
	fatal, port := false, apiPortOf(c)
	if c.Parent != 0 || c.Layout.HoldsCluster() && keptSettings(c.Layout).APIPort == 0 {
		port = c.APIPort // 0: a free one, or the one that a damaged cluster.json had, of which the server tells
	}
	checks := doctor.Checks(doctor.Config{DataDir: c.Layout.Data, Exists: c.Layout.HoldsCluster(), APIPort: port})
	for _, p := range doctor.Run(doctor.Required(checks)) { // `proa doctor` tells the rest, and a first pod that is not Ready
		fmt.Fprintln(w, p)
		fatal = true
	}
	if fatal {
		return errSilent
	}
	unknown, err := c.Layout.UnknownFiles()
	if err == nil && len(unknown) > 0 {
		err = fmt.Errorf("%s holds no cluster, but %s; name an empty folder, or one that is not there yet", c.Layout.Data, strings.Join(unknown, ", "))
	}
	return err
}

// DefaultAPIPort is the port that Kubernetes API servers usually have.
const DefaultAPIPort = 6443

// settings are those of a cluster that its data folder keeps.
type settings struct {
	Node    string `json:"node"`
	APIPort int    `json:"apiPort"`
	Server  string `json:"server"` // that of another machine, if the control plane is there
}

// keptSettings returns what a data folder tells; nothing before the first start.
func keptSettings(l layout.Layout) (kept settings) {
	if data, err := os.ReadFile(l.Cluster()); err == nil {
		_ = json.Unmarshal(data, &kept) // the server reports a damaged file
	}
	return kept
}

// apiPortOf returns the port that the API server will listen on; 0 if the control plane is
// remote.
func apiPortOf(c ServerConfig) int {
	kept := keptSettings(c.Layout)
	if c.Join.Server != "" || kept.Server != "" {
		return 0
	}
	return cmp.Or(c.APIPort, kept.APIPort, DefaultAPIPort)
}

// startDetached starts the server as a background process in a session of its own, and
// returns when the node is Ready or the start has failed.
func startDetached(ctx context.Context, progress io.Writer, c ServerConfig, args []string) error {
	if err := c.Layout.Make(); err != nil {
		return err
	}
	log, err := os.OpenFile(c.Layout.ServerLog(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the server's log: %w", err)
	}
	defer log.Close()
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	cmd := exec.Command(ownProgram(), args...)
	cmd.Args[0] = "proa"
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{w}
	cmd.Env = append(os.Environ(), progressEnv+"=3", tokenEnv+"="+c.Join.Token)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	// Descriptors inherited from the shell, such as a lock file, must not stay open in the
	// server.
	if unix.CloseRange(3, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC) != nil {
		closeOnExec()
	}
	err = cmd.Start()
	w.Close()
	if err != nil {
		return fmt.Errorf("start the server: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { r.Close() })
	defer stop()
	if err := followProgress(progress, r); err != nil {
		if c.Parent != 0 { // it deletes the cluster, with the log
			_ = cmd.Process.Signal(syscall.SIGTERM)
			_ = cmd.Wait()
			return err
		}
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		return fmt.Errorf("%w\nThe server's log: %s", err, c.Layout.ServerLog())
	}
	return cmd.Process.Release()
}

// closeOnExec does what close_range(2) does from Linux 5.11 on: no program that is started gets a descriptor
// but the first three.
func closeOnExec() {
	open, _ := os.ReadDir("/proc/self/fd") // without /proc nothing else works
	for _, e := range open {
		if fd, err := strconv.Atoi(e.Name()); err == nil && fd > 2 {
			unix.CloseOnExec(fd)
		}
	}
}

// ownProgram returns the path of this executable, so that `ps` and `ss` show its name, or
// /proc/self/exe if the file has been deleted.
func ownProgram() string {
	if path, err := os.Executable(); err == nil && fileExists(path) {
		return path
	}
	return "/proc/self/exe"
}

// followProgress prints each stage that takes longer than noticeDelay. It returns nil when
// the server is ready, or the error that it reports.
func followProgress(progress io.Writer, r io.Reader) error {
	lines := make(chan string)
	go func() { // ends with the pipe
		defer close(lines)
		for s := bufio.NewScanner(r); s.Scan(); {
			lines <- s.Text()
		}
	}()
	stage := ""
	slow := time.NewTimer(noticeDelay)
	defer slow.Stop()
	for {
		select {
		case line, ok := <-lines:
			if !ok {
				return errors.New("the server ended before its node was Ready")
			}
			if line == "ready" {
				return nil
			}
			if reason, failed := strings.CutPrefix(line, "error: "); failed {
				return errors.New(strings.ReplaceAll(reason, lineBreak, "\n"))
			}
			stage = strings.TrimPrefix(line, "stage: ")
			slow.Reset(noticeDelay)
		case <-slow.C:
			if stage != "" {
				fmt.Fprintf(progress, "%s …\n", stage)
			}
		}
	}
}

// stageLimit bounds each stage of a start that this command only watches.
const stageLimit = 10 * time.Minute

var errEndedEarly = errors.New("the server ended before its node was Ready")

// awaitReady waits for a server that another command or systemd has started, as long as its
// start makes progress.
func awaitReady(ctx context.Context, progress io.Writer, client *control.Client) (control.Status, error) {
	stage, since := "", time.Now()
	for {
		status, err := client.Status(ctx)
		if errors.Is(err, control.ErrNotRunning) {
			return status, errEndedEarly
		}
		if err != nil || status.Ready {
			return status, err
		}
		if status.Stage != stage {
			stage, since = status.Stage, time.Now()
			fmt.Fprintf(progress, "%s …\n", stage)
		}
		if time.Since(since) > stageLimit {
			return status, fmt.Errorf("the node is not Ready after %v: %s", stageLimit, stage)
		}
		select {
		case <-ctx.Done():
			return status, ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}
