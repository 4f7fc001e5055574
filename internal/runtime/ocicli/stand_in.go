package ocicli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/runtime/keeper/process"
	"github.com/proa-project/proa/internal/sys/procstat"
	"github.com/proa-project/proa/internal/sys/unixsocket"
)

// StandInFlag is the first argument with which this binary must call RunStandIn.
const StandInFlag = "-stand-in"

// A connection to a stand-in's socket starts the container. The response is started, or else an error message.
const (
	startSocket = "start"
	started     = "ok"
)

// The exit codes of a stand-in that has none from its container.
const (
	startFailed  = 255 // as libcontainer's init
	kernelExited = 128 + int(syscall.SIGKILL)
)

// helpersRecord lists the processes that `runsc start` has left running for the container.
func (g GVisor) helpersRecord(id string) string { return filepath.Join(g.bundle(id), "helpers.json") }

func (g GVisor) startStandIn(id string, stdio Stdio) (pid int, err error) {
	bundle, err := os.Open(g.bundle(id)) // its path is too long for a socket
	if err != nil {
		return 0, err
	}
	defer bundle.Close()
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: fmt.Sprintf("/proc/self/fd/%d/%s", bundle.Fd(), startSocket)})
	if err != nil {
		return 0, err
	}
	listener.SetUnlinkOnClose(false)
	defer listener.Close()
	socket, err := listener.File()
	if err != nil {
		return 0, err
	}
	defer socket.Close()

	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: append([]string{"proa-keeper", StandInFlag, g.Root, id}, g.Command...),
		ExtraFiles: []*os.File{socket}, SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	null, err := stdio.assignTo(cmd)
	if err != nil {
		return 0, err
	}
	defer null.Close()

	if err := cmd.Start(); err != nil {
		return 0, fmt.Errorf("start the container's stand-in: %w", err)
	}
	pid = cmd.Process.Pid
	return pid, cmd.Process.Release()
}

// Start makes the container's stand-in run its command.
func (g GVisor) Start(id string) error {
	conn, err := unixsocket.Dial(context.Background(), filepath.Join(g.bundle(id), startSocket))
	if err != nil {
		return fmt.Errorf("reach the container's stand-in: %w", err)
	}
	defer conn.Close()

	switch response, err := io.ReadAll(conn); {
	case string(response) == started:
		return nil
	case len(response) > 0:
		return errors.New(string(response))
	default:
		return errors.Join(errors.New("the container's stand-in has exited"), err)
	}
}

// RunStandIn represents a gVisor container on the host: it hands its own streams to the container, forwards signals, and
// returns the container's exit code. args are those after StandInFlag.
func RunStandIn(args []string) (exitCode int) {
	g, id := GVisor{Runtime: Runtime{Root: args[0], Command: args[2:]}}, args[1]
	signals := make(chan os.Signal, 64)
	signal.Notify(signals)
	if g.serveStart(id) != nil {
		return startFailed
	}

	r := g.of(id)
	go func() {
		for received := range signals {
			if number := received.(syscall.Signal); number != syscall.SIGCHLD && number != syscall.SIGURG {
				_ = r.run(id, r.command(id, "kill", id, strconv.Itoa(int(number)))) // the container may have exited
			}
		}
	}()

	var output bytes.Buffer
	var result struct{ ExitStatus int }
	wait := r.command(id, "wait", id)
	wait.Stdout = &output
	if r.run(id, wait) != nil || json.Unmarshal(output.Bytes(), &result) != nil {
		return kernelExited
	}
	return result.ExitStatus
}

// serveStart waits for Start, starts the container and reports the result.
func (g GVisor) serveStart(id string) error {
	socket := os.NewFile(3, startSocket)
	listener, err := net.FileListener(socket)
	if err := errors.Join(err, socket.Close(), unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)); err != nil {
		return err
	}
	defer listener.Close()
	conn, err := listener.Accept()
	if err != nil {
		return err
	}
	defer conn.Close()

	r := g.of(id)
	start := r.command(id, "start", id)
	start.Stdin, start.Stdout, start.Stderr = os.Stdin, os.Stdout, os.Stderr
	err = errors.Join(r.run(id, start), g.recordHelpers(id))

	response := started
	if err != nil {
		response = err.Error()
	}
	_, _ = io.WriteString(conn, response) // the keeper may have exited
	return err
}

func (g GVisor) recordHelpers(id string) error {
	var helpers []hostProcess
	for _, pid := range process.Children() {
		if stat, err := procstat.Read(pid); err == nil {
			helpers = append(helpers, hostProcess{pid, stat.StartTime})
		}
	}
	return writeJSON(g.helpersRecord(id), helpers)
}
