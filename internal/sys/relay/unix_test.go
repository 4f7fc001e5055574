package relay

import (
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"
)

// exhaustedOnce is a listener whose first Accept fails, as in a process that is out of file descriptors.
type exhaustedOnce struct {
	net.Listener
	failed bool
}

func (l *exhaustedOnce) Accept() (net.Conn, error) {
	if !l.failed {
		l.failed = true
		return nil, syscall.EMFILE
	}
	return l.Listener.Accept()
}

func TestToUnixOutlivesAFailedAccept(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(t.TempDir()) // the paths of sockets are limited to about 100 bytes
	var tasks sync.WaitGroup
	defer tasks.Wait()
	target, err := net.Listen("unix", "target")
	must(err)
	defer target.Close()
	front, err := net.Listen("unix", "front")
	must(err)
	defer front.Close()

	tasks.Go(func() { ToUnix(&exhaustedOnce{Listener: front}, "target") })
	tasks.Go(func() {
		if server, err := target.Accept(); err == nil {
			defer server.Close()
			_, _ = io.CopyN(server, server, 4) // the client checks the echo
		}
	})

	client, err := net.Dial("unix", "front")
	must(err)
	defer client.Close()
	must(client.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.WriteString(client, "ping")
	must(err)
	if echo, err := io.ReadAll(client); string(echo) != "ping" || err != nil {
		t.Errorf("got %q, %v", echo, err)
	}
}
