package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/proa-project/proa/internal/cluster/handle/link"
	"github.com/proa-project/proa/internal/config/httpproxy"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/porttest"
)

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// connectClient returns the gateway's connection to a client that offers its localhost.
func connectClient(t *testing.T, localhost link.Handler) *link.Conn {
	upR, upW, upErr := os.Pipe()
	downR, downW, downErr := os.Pipe()
	succeed(t, upErr, downErr)
	go func() {
		if client, err := link.Connect(downR, upW); err == nil { // Accept reports a failure
			client.Serve(map[link.Op]link.Handler{link.OpLocalhost: localhost})
		}
	}()

	conn, err := link.Accept(upR, downW)
	succeed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestOnlyPullsReachAnUnnamedPortOfTheClient(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	t.Chdir(t.TempDir())
	const socket = "socket"
	dial := borrowedLocalhost(socket).dial

	for _, named := range []bool{false, true} {
		succeed(t, borrowLocalhost(t.Context(), connectClient(t, link.Localhost(func(uint16) bool { return named })), socket))
		client := http.Client{Transport: &http.Transport{DialContext: dial}}
		for _, c := range []struct {
			method, path string
			isPull       bool
		}{
			{"HEAD", "/v2/team/app/manifests/1.0", true},
			{"GET", "/v2/app/blobs/sha256:00", true},
			{"DELETE", "/v2/app/manifests/1.0", false}, // on the same connection
			{"GET", "/v2/", true},
			{"GET", "/v2/_catalog", false},
			{"GET", "/v2/%2e%2e/manifests/1.0", false},
			{"GET", "/admin", false},
		} {
			request, err := http.NewRequest(c.method, server.URL+c.path, nil)
			succeed(t, err)
			response, err := client.Do(request)
			succeed(t, err)
			succeed(t, response.Body.Close())
			if (response.StatusCode == http.StatusOK) != (named || c.isPull) {
				t.Errorf("named: %t, %v: %s", named, c, response.Status)
			}
		}
	}

	server.Close()
	if _, err := dial(t.Context(), "tcp", server.Listener.Addr().String()); !errors.Is(err, errNoListener) {
		t.Errorf("a closed port: %v", err)
	}
}

func TestTheProxysPortFollowsTheSetting(t *testing.T) {
	client := connectClient(t, func(_ context.Context, port []byte, data ssh.Channel) (any, error) {
		return fmt.Fprintf(data, "\x00127.0.0.1:%s", port)
	})
	port := uint16(porttest.Port(t))
	dir, address, ports := t.TempDir(), fmt.Sprint("127.0.0.1:", port), proxyPorts{}
	succeed(t, httpproxy.Settings{HTTPS: address}.Save(httpproxy.Path(dir)))

	ports.update(client, dir)
	conn, err := net.Dial("tcp", address)
	succeed(t, err)
	defer conn.Close()
	if reached, err := io.ReadAll(conn); string(reached) != address {
		t.Errorf("reached %q: %v", reached, err)
	}

	succeed(t, httpproxy.Settings{}.Save(httpproxy.Path(dir)))
	if ports.update(client, dir); !link.Available(port) {
		t.Error("the port is still in use")
	}
}

func TestTheDaemonsProxyIsOnlyTheDefaultOfANewCluster(t *testing.T) {
	for _, name := range link.ProxyVariables {
		t.Setenv(name, "proxy.test")
	}
	c := cluster{layout: layout.Layout{Data: t.TempDir()}, daemonProxy: takeProxy()}
	if httpproxy.InEnvironment() || !slices.Contains(c.defaultProxy(link.Command{}), "HTTPS_PROXY=proxy.test") {
		t.Error("the variables have not moved from the environment to the default")
	}
	if env := c.defaultProxy(link.Command{Env: []string{"https_proxy="}}); env != nil {
		t.Errorf("%v overrides the client", env)
	}

	succeed(t, os.WriteFile(c.layout.Cluster(), []byte(`{"id": "a"}`), 0o600))
	if env := c.defaultProxy(link.Command{}); env != nil {
		t.Errorf("%v overrides the saved proxy", env)
	}
}
