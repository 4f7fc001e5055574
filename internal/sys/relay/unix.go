package relay

import (
	"io"
	"net"
	"sync"
)

// ToUnix forwards connections to the Unix socket at target, until the listener is closed.
func ToUnix(listener net.Listener, target string) {
	for client := range Connections(listener) {
		go relayUnix(client, target)
	}
}

func relayUnix(client net.Conn, target string) {
	defer client.Close()
	server, err := net.Dial("unix", target)
	if err != nil {
		return // the client sees the closed connection
	}

	var copying sync.WaitGroup
	for _, pair := range [][2]net.Conn{{client, server}, {server, client}} {
		copying.Go(func() {
			_, _ = io.Copy(pair[0], pair[1]) // either side's end or failure ends both
			_ = pair[0].Close()
		})
	}
	copying.Wait()
}
