package sockets

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/keepertest"
	"github.com/proa-project/proa/internal/sys/heldsocket"
	"github.com/proa-project/proa/internal/sys/hostnet"
	"github.com/proa-project/proa/internal/sys/porttest"
)

func TestMain(m *testing.M) { keepertest.Main(m) }

// server does with its sockets what a server's process does.
type server struct {
	*heldsocket.Set
	t      *testing.T
	layout layout.Layout
	stop   func(successorExpected bool)
}

// startKeeper starts a keeper that forks only on request, because a child has copies of the sockets until its exec.
func startKeeper(t *testing.T) (*keepertest.Real, layout.Layout) {
	k := keepertest.Start(t, func(c *keeper.LaunchConfig) { c.Pool = -1 })
	return k, layout.Layout{Run: k.RunDir, Data: t.TempDir()}
}

func start(t *testing.T, l layout.Layout) *server {
	set, closeSet := Open(l)
	set.Inherit(t.Context())
	set.SetGrace(time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { set.Keep(ctx); close(done) }()

	s := &server{Set: set, t: t, layout: l, stop: func(successorExpected bool) {
		cancel()
		<-done
		closeSet(successorExpected)
	}}
	t.Cleanup(func() { s.stop(false) })
	return s
}

// listen returns when the keeper has the socket.
func (s *server) listen(group, addr string, port int) net.Listener {
	s.t.Helper()
	listener, err := hostnet.ListenHeld(s.Group(group), []netip.Addr{netip.MustParseAddr(addr)}, port)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { listener.Close() })
	s.awaitHeld(port)
	return listener
}

func (s *server) awaitHeld(port int) {
	s.t.Helper()
	keepertest.Eventually(s.t, "the keeper has the socket", func() bool { return Held(s.t.Context(), s.layout, port) })
}

// hold listens, and leaves the socket to the Set.
func (s *server) hold(group string) (port int) {
	s.t.Helper()
	port = porttest.Port(s.t)
	s.listen(group, "127.0.0.1", port).Close()
	return port
}

func isOpen(port int) bool {
	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err == nil {
		conn.Close()
	}
	return err == nil
}

func TestClientWaitsForTheNextServer(t *testing.T) {
	_, l := startKeeper(t)
	first := start(t, l)
	port := first.hold("api")
	first.stop(true)

	client, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatalf("between two servers: %v", err)
	}
	defer client.Close()
	accepted, err := start(t, l).listen("api", "127.0.0.1", port).Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	if accepted.RemoteAddr().String() != client.LocalAddr().String() {
		t.Errorf("accepted %v, want %v", accepted.RemoteAddr(), client.LocalAddr())
	}
}

func TestAPortThatTheKernelChoseIsHeld(t *testing.T) {
	_, l := startKeeper(t)
	first := start(t, l)
	listener, err := hostnet.ListenHeld(first.Group("node"), []netip.Addr{netip.MustParseAddr("127.0.0.1")}, 0)
	if err != nil {
		t.Fatal(err)
	}
	port := listener.Addr().(*net.TCPAddr).Port
	first.awaitHeld(port)
	_ = listener.Close()
	first.stop(true)

	if !isOpen(port) {
		t.Error("the port is closed between two servers")
	}
	start(t, l).listen("node", "127.0.0.1", port)
}

func TestPortIsFreed(t *testing.T) {
	k, l := startKeeper(t)
	for name, end := range map[string]func(s *server, port int){
		"no successor is expected": func(s *server, _ int) { s.stop(false) },
		"it is released": func(s *server, port int) {
			hostnet.LocalBinder{Held: s.Group("api")}.Release(unix.SOCK_STREAM, uint16(port))
		},
		"the operator stops proa":    func(s *server, _ int) { s.stop(true); Release(t.Context(), l) },
		"the next server lacks it":   func(s *server, _ int) { s.stop(true); start(t, l).Group("api").Prune() },
		"the keeper is rolled back":  func(s *server, _ int) { s.stop(true); upgrade(t, k) },
		"no successor comes in time": func(s *server, port int) { s.SetGrace(time.Millisecond); s.stop(true); awaitFree(t, port) },
	} {
		s := start(t, l)
		port := s.hold("api")
		end(s, port)
		if isOpen(port) {
			t.Errorf("%s, but the port is still open", name)
		}
		s.stop(false)
	}
}

func upgrade(t *testing.T, k *keepertest.Real) {
	if err := k.Client.Upgrade(t.Context(), k.Programs.Keeper); err != nil {
		t.Fatal(err)
	}
}

func awaitFree(t *testing.T, port int) {
	keepertest.Eventually(t, "the port is free", func() bool { return !isOpen(port) })
}

func TestCommandHoldsThePortUntilItEnds(t *testing.T) {
	_, l := startKeeper(t)
	s := start(t, l)
	port := s.hold("api")
	release := Hold(t.Context(), l)
	s.stop(false)
	if !isOpen(port) {
		t.Error("the port closed during a restart")
	}
	release()
	awaitFree(t, port)
}

func TestInheritedSocketYieldsToAnotherUseOfItsPort(t *testing.T) {
	_, l := startKeeper(t)
	s := start(t, l)
	port := s.hold("localhost")
	s.stop(true)
	start(t, l).listen("registry", "127.0.0.1", port)
}

func TestAMovedPortWaitsForTheCopyOfAForkedChild(t *testing.T) {
	_, l := startKeeper(t)
	s := start(t, l)
	port := porttest.Port(t)
	ofChild := s.listen("localhost", "127.0.0.1", port)
	s.stop(true)

	attempts := 0
	listener, err := start(t, l).Group("registry").Listen("127.0.0.1", port, func(address string) (net.Listener, error) {
		if attempts++; attempts == 4 {
			ofChild.Close()
		}
		return net.Listen("tcp", address)
	})
	if err != nil {
		t.Fatalf("after %d attempts: %v", attempts, err)
	}
	listener.Close()
}

func TestNewKeeperGetsTheSockets(t *testing.T) {
	k, l := startKeeper(t)
	s := start(t, l)
	port := s.hold("api")
	pid := k.PID(t)
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	keepertest.Gone(t, pid)
	k.Launch(t)
	s.awaitHeld(port)
}

func TestContainersInheritNoSocket(t *testing.T) {
	k, l := startKeeper(t)
	start(t, l).hold("api")
	sandbox := k.Sandbox(t)
	for _, libcontainer := range []bool{false, true} {
		request := k.Request(t, sandbox, fmt.Sprint("sleeps-", libcontainer), "sleep", "1000")
		request.Libcontainer = libcontainer
		container, err := k.Client.Run(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		keepertest.Eventually(t, "the container has only its standard streams", func() bool {
			files, _ := os.ReadDir(filepath.Join("/proc", fmt.Sprint(container.PID), "fd"))
			return slices.EqualFunc(files, []string{"0", "1", "2"}, func(file os.DirEntry, fd string) bool { return file.Name() == fd })
		})
	}
}
