package shutdown

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"
	"github.com/godbus/dbus/v5/prop"

	"github.com/proa-project/proa/internal/sys/hosttest"
)

// bus runs a real message bus for the test and returns how to connect to it.
func bus(t *testing.T) func() *dbus.Conn {
	t.Helper()
	address := "unix:path=" + filepath.Join(t.TempDir(), "bus")
	cmd := exec.Command("dbus-daemon", "--session", "--nofork", "--nopidfile", "--print-address", "--address="+address)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatalf("this test needs dbus-daemon (make setup installs it): %v", err)
	}
	t.Cleanup(func() { _ = cmd.Process.Signal(syscall.SIGTERM); _ = cmd.Wait() })
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	return func() *dbus.Conn {
		conn, err := dbus.Connect(address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
}

// logind responds as systemd-logind does. Each lock that it hands out is a pipe,
// whose end it sees when the lock is let go.
type logind struct {
	conn       *dbus.Conn
	locks      chan inhibitor
	properties *prop.Properties
}

// inhibitor is a pipe whose reader sees EOF once the lock is released. The test closes sent when the client has its copy.
type inhibitor struct{ reader, sent *os.File }

func (l *logind) Inhibit(what, who, _, mode string) (dbus.UnixFD, *dbus.Error) {
	if what != "shutdown" || who != "proa" || mode != "delay" {
		return 0, dbus.MakeFailedError(os.ErrInvalid)
	}
	r, w, err := os.Pipe()
	if err != nil {
		return 0, dbus.MakeFailedError(err)
	}
	fd := dbus.UnixFD(w.Fd())
	l.locks <- inhibitor{r, w}
	return fd, nil
}

func startLogind(t *testing.T, conn *dbus.Conn) *logind {
	t.Helper()
	l := &logind{conn: conn, locks: make(chan inhibitor, 4)}
	if err := conn.Export(l, login1Path, login1Manager); err != nil {
		t.Fatal(err)
	}
	properties := prop.Map{login1Manager: {"InhibitDelayMaxUSec": {Value: uint64(5_000_000)}}}
	var err error
	if l.properties, err = prop.Export(conn, login1Path, properties); err != nil {
		t.Fatal(err)
	}
	if reply, err := conn.RequestName(login1, dbus.NameFlagDoNotQueue); err != nil || reply != dbus.RequestNameReplyPrimaryOwner {
		t.Fatal(reply, err)
	}
	return l
}

func (l *logind) prepare(t *testing.T, begins bool) {
	t.Helper()
	if err := l.conn.Emit(login1Path, login1Manager+".PrepareForShutdown", begins); err != nil {
		t.Fatal(err)
	}
}

func TestShutdownIsInhibitedUntilPodsTerminate(t *testing.T) {
	hosttest.NeedProgram(t, "dbus-daemon")
	connect := bus(t)
	server := startLogind(t, connect())
	ended, resumed := make(chan struct{}), make(chan struct{})
	begun := make(chan struct{}, 1)
	var log strings.Builder
	l := Logind{
		Dial: func(context.Context) (*dbus.Conn, error) { return connect(), nil }, MaxDuration: 30 * time.Second,
		Shutdown: func(context.Context) error { begun <- struct{}{}; <-ended; return nil },
		Resume:   func() { close(resumed) },
		Log:      slog.New(slog.NewTextHandler(&log, nil)),
		dropIn:   dropIn{t.TempDir(), "a"},
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- l.Run(ctx) }()

	first := <-server.locks
	lock := first.reader
	server.prepare(t, true)
	<-begun
	_ = first.sent.Close()
	_ = lock.SetReadDeadline(time.Now().Add(1500 * time.Millisecond))
	if _, err := lock.Read(make([]byte, 1)); !os.IsTimeout(err) {
		t.Errorf("the lock was released before the pods had terminated: %v", err)
	}
	close(ended)
	_ = lock.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := lock.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the lock is still held: %v", err)
	}
	server.prepare(t, false)
	<-resumed
	second := <-server.locks // is taken again
	defer second.sent.Close()
	cancel()
	if err := <-done; err != context.Canceled {
		t.Error(err)
	}
	if !strings.Contains(log.String(), "InhibitDelayMaxSec") {
		t.Errorf("no warning that logind's delay is too short: %s", log.String())
	}
}
