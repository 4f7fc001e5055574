package standby

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/runtime/keeper/cgroup"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/waittest"
)

// TestMain lets the test binary be a standby, and a server that can be killed.
func TestMain(m *testing.M) {
	switch os.Args[0] {
	case Name:
		must(0, must(Parse(os.Args[1:])).Run(slog.Default(), func(ctx context.Context, s *Sockets) error {
			udp, _, err := s.Listen(s.Addrs()[0])
			go respond(udp, "standby", os.Getppid())
			<-ctx.Done()
			return err
		}))
	case "server":
		runServer(os.Args[1], os.Args[2], os.Args[3])
	default:
		os.Exit(m.Run())
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// respond answers each datagram with a name and a process ID. That of a standby is its waiter's.
func respond(udp *net.UDPConn, name string, pid int) {
	for {
		if _, client, err := udp.ReadFromUDPAddrPort(make([]byte, 1)); err == nil {
			_, _ = udp.WriteToUDPAddrPort(fmt.Append(nil, name, " ", pid), client)
		}
	}
}

var loopback = netip.MustParseAddr("127.0.0.1")

// spawnedSuffix follows the path of pause in the name of a file that exists unless the server is starting a waiter.
const spawnedSuffix = ".spawned"

// marking is a context that creates a file whenever it is waited for. Guard does that only after it has started a waiter.
type marking struct {
	context.Context
	file string
}

func (m marking) Done() <-chan struct{} {
	must(0, os.WriteFile(m.file, nil, 0o600))
	return m.Context.Done()
}

// runServer prints its address, and runs until it is killed.
func runServer(data, pause, kind string) {
	s := Inherit(context.Background(), must(layout.For(data)), slog.Default())
	udp, tcp, err := s.Listen(append(s.Addrs(), netip.AddrPortFrom(loopback, 0))[0])
	must(0, err)
	defer tcp.Close()
	switch kind {
	case "ready":
		go respond(udp, "server", os.Getpid())
		spawned := marking{context.Background(), pause + spawnedSuffix}
		go s.Guard(spawned, func() (string, error) { return pause, os.RemoveAll(spawned.file) })
	case "ready later":
		ready := make(chan os.Signal, 1)
		signal.Notify(ready, syscall.SIGUSR1)
		go func() {
			<-ready
			go respond(udp, "server", os.Getpid())
			s.Guard(context.Background(), func() (string, error) { return pause, nil })
		}()
	case "retires":
		stop, _ := signal.NotifyContext(context.Background(), syscall.SIGUSR1)
		go func() {
			s.Retire()
			s.Guard(marking{stop, pause + spawnedSuffix}, func() (string, error) { return pause, nil })
		}()
	case "killed before it dismisses":
		defer must(s.spawn(func() (string, error) { return pause, nil })).wake()
	}
	fmt.Println(udp.LocalAddr())
	time.Sleep(time.Hour)
}

type node struct {
	*testing.T
	layout  layout.Layout
	cgroups cgroup.Hierarchies
	pause   string
	addr    string
}

func newNode(t *testing.T) *node {
	hosttest.NeedRoot(t)
	must(0, cgroup.PrepareRoot()) // as a server does before it guards its sockets
	t.Parallel()
	n := &node{T: t, layout: must(layout.For(t.TempDir())), cgroups: must(cgroup.Detect())}
	n.pause = filepath.Join(n.layout.Data, "pause")
	provide := exec.Command("sh", "../../../runtime/pause/build.sh", n.pause)
	if prebuilt := os.Getenv("PROA_KEEPER_PROGRAMS"); prebuilt != "" {
		provide = exec.Command("cp", filepath.Join(prebuilt, "pause"), n.pause) // tests write a marker next to it
	}
	if out, err := provide.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", provide, err, out)
	}
	must(0, os.MkdirAll(n.layout.Run, 0o700))
	t.Cleanup(func() {
		must(0, Stop(n.layout))
		must(0, os.RemoveAll(n.layout.Run))
		n.until("the cgroup is removed", func() bool { return n.cgroups.Remove(n.layout.Cgroup()) == nil })
	})
	return n
}

func (n *node) until(what string, is func() bool) {
	n.Helper()
	waittest.Eventually(n, time.Minute, what, is)
}

// start returns once a server has its sockets, which must be those of the previous one.
func (n *node) start(kind string) (pid int, kill func()) {
	n.Helper()
	cmd := &exec.Cmd{Path: must(os.Executable()), Args: []string{"server", n.layout.Data, n.pause, kind}, Stderr: os.Stderr}
	output := must(cmd.StdoutPipe())
	must(0, cmd.Start())
	kill = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	n.Cleanup(kill)

	addr := strings.TrimSpace(must(bufio.NewReader(output).ReadString('\n')))
	if n.addr != "" && addr != n.addr {
		n.Fatalf("the server listens at %s, want %s", addr, n.addr)
	}
	n.addr = addr
	return cmd.Process.Pid, kill
}

// wantResponse sends one datagram, without a retry.
func (n *node) wantResponse(name string, pid int) {
	n.Helper()
	conn := must(net.Dial("udp", n.addr))
	defer conn.Close()
	must(0, conn.SetDeadline(time.Now().Add(time.Minute)))
	must(conn.Write([]byte{0}))
	response := make([]byte, 64)
	size, err := conn.Read(response)
	if want := fmt.Sprint(name, " ", pid); err != nil || string(response[:size]) != want {
		n.Fatalf("got %q, %v; want %q", response[:size], err, want)
	}
}

// processes returns the cgroup's processes that run a binary.
func (n *node) processes(binary string) []int {
	return slices.DeleteFunc(must(n.cgroups.PIDs(cgroupOf(n.layout))), func(pid int) bool {
		running, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
		return running != binary
	})
}

// killStandby kills the one standby, and waits until it has exited.
func (n *node) killStandby() {
	n.Helper()
	pids := n.processes(must(os.Executable()))
	if len(pids) != 1 {
		n.Fatalf("the standbys are %v, want one", pids)
	}
	must(0, syscall.Kill(pids[0], syscall.SIGKILL))
	n.until("the standby has exited", func() bool { return syscall.Kill(pids[0], 0) != nil })
}

// only waits until the cgroup has one waiter, which is not the given one, and returns it.
func (n *node) only(not int) int {
	n.Helper()
	var pids []int
	n.until("there is one new process", func() bool {
		pids = n.processes(n.pause)
		return len(pids) == 1 && pids[0] != not
	})
	return pids[0]
}

// waiter is like only, but also waits until the server has written the byte that lets the process outlive it.
func (n *node) waiter(not int) int {
	n.Helper()
	pid := n.only(not)
	n.until("the server has started it", func() bool { return fspath.Exists(n.pause + spawnedSuffix) })
	return pid
}

func TestAStandbyServesWheneverNoServerDoes(t *testing.T) {
	n, standby := newNode(t), 0
	for range 2 {
		server, kill := n.start("ready")
		standby = n.waiter(standby)
		n.wantResponse("server", server)
		kill()
		n.wantResponse("standby", standby)

		_, kill = n.start("without quorum")
		n.wantResponse("standby", standby)
		kill()
		n.wantResponse("standby", standby)
	}
}

func TestNoStandbyFollowsARetiredServer(t *testing.T) {
	n := newNode(t)
	server, _ := n.start("retires")
	n.waiter(0)
	must(0, syscall.Kill(server, syscall.SIGUSR1))
	n.until("the waiter has exited", func() bool { return len(must(n.cgroups.PIDs(cgroupOf(n.layout)))) == 0 })
}

func TestAKilledWaiterIsReplaced(t *testing.T) {
	n := newNode(t)
	_, kill := n.start("ready")
	first := n.only(0)
	must(0, syscall.Kill(first, syscall.SIGKILL))
	second := n.waiter(first)
	kill()
	n.wantResponse("standby", second)
}

func TestAKilledStandbyIsReplacedUntilAServerTakesOver(t *testing.T) {
	n := newNode(t)
	_, kill := n.start("ready")
	waiter := n.waiter(0)
	kill()
	n.wantResponse("standby", waiter)
	n.killStandby()
	n.wantResponse("standby", waiter)

	// The server must dismiss a standby other than the one from which it has the sockets.
	server, _ := n.start("ready later")
	n.killStandby()
	n.wantResponse("standby", waiter)
	must(0, syscall.Kill(server, syscall.SIGUSR1))
	n.only(waiter)
	if left := n.processes(must(os.Executable())); len(left) > 0 {
		t.Errorf("the standbys are %v, want none", left)
	}
	n.wantResponse("server", server)
}

func TestAKillDuringTheHandoverLeavesOneStandby(t *testing.T) {
	n := newNode(t)
	_, kill := n.start("ready")
	standby := n.waiter(0)
	kill()
	n.wantResponse("standby", standby)

	_, kill = n.start("killed before it dismisses")
	kill()
	n.wantResponse("standby", n.only(0))
}
