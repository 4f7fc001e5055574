package linger

import (
	"crypto/tls"
	"io"
	"net"
	"net/http/httptest"
	"testing"
	"time"
)

// TestASlowReaderGetsEverything lets a client send something to a connection that is being closed, and read later.
func TestASlowReaderGetsEverything(t *testing.T) {
	const size = 1 << 20
	keys := httptest.NewTLSServer(nil)
	defer keys.Close()
	config := keys.TLS
	for name, wrap := range map[string][2]func(net.Conn) net.Conn{
		"plain": {func(c net.Conn) net.Conn { return c }, func(c net.Conn) net.Conn { return c }},
		"TLS": {
			func(c net.Conn) net.Conn { return tls.Server(c, config) },
			func(c net.Conn) net.Conn { return tls.Client(c, &tls.Config{InsecureSkipVerify: true}) }, //nolint:gosec // any certificate will do
		},
	} {
		t.Run(name, func(t *testing.T) {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer listener.Close()
			closed := make(chan error, 1)
			go func() {
				accepted, err := listener.Accept()
				if err == nil {
					c := wrap[0](accepted)
					_, err = c.Write(make([]byte, size))
					_ = Close(c) // TLS may complain that the client did not wait
				}
				closed <- err
			}()
			dialed, err := net.Dial("tcp", listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			client := wrap[1](dialed)
			first := make([]byte, 1)
			if _, err := io.ReadFull(client, first); err != nil {
				t.Fatal(err)
			}
			for range 3 {
				time.Sleep(20 * time.Millisecond)
				if _, err := client.Write(first); err != nil {
					t.Fatal(err)
				}
			}
			if rest, err := io.Copy(io.Discard, client); err != nil || rest != size-1 {
				t.Errorf("%d of %d bytes, %v", rest+1, size, err)
			}
			client.Close()
			if err := <-closed; err != nil {
				t.Error(err)
			}
		})
	}
}
