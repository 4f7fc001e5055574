package subresource

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	constants "k8s.io/apimachinery/pkg/util/remotecommand"
	translator "k8s.io/apiserver/pkg/util/proxy"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	streaming "k8s.io/cri-streaming/pkg/streaming/remotecommand"
	"k8s.io/streaming/pkg/httpstream/wsstream"
)

// echo is a node agent that knows the newest protocol: it sends back what it gets.
func echo(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/exec/ns/p/c" || r.URL.RawQuery != "input=1" {
		http.Error(w, "asked for "+r.URL.String(), http.StatusNotFound)
		return
	}
	conn := wsstream.NewConn(map[string]wsstream.ChannelProtocolConfig{constants.StreamProtocolV5Name: {Binary: true, Channels: []wsstream.ChannelType{
		wsstream.ReadChannel, wsstream.WriteChannel, wsstream.WriteChannel, wsstream.WriteChannel, wsstream.ReadChannel}}})
	_, streams, err := conn.Open(w, r)
	if err != nil {
		return
	}
	defer conn.Close()
	_, _ = io.Copy(streams[constants.StreamStdOut], streams[constants.StreamStdIn])
	status, _ := json.Marshal(metav1.Status{Status: metav1.StatusSuccess})
	_, _ = streams[constants.StreamErr].Write(status)
}

func reject(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "container not found", http.StatusInternalServerError)
}

// older is a node agent that predates the WebSocket protocol with stream close support.
type older struct{}

func (older) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o := &streaming.Options{Stdin: true, Stdout: true}
	streaming.ServeExec(w, r, older{}, "", "", "", nil, o, time.Minute, time.Minute, streaming.SupportedStreamingProtocols)
}

func (older) ExecInContainer(_ context.Context, _, _, _ string, _ []string, in io.Reader, out, _ io.WriteCloser, _ bool, _ <-chan streaming.TerminalSize, _ time.Duration) error {
	_, err := io.Copy(out, in)
	return err
}

// TestSession runs a session over a WebSocket with a node in this process and one elsewhere.
func TestSession(t *testing.T) {
	for name, c := range map[string]struct {
		node http.Handler
		want string // of the error; "" for none
	}{
		"echo":        {http.HandlerFunc(echo), ""},
		"a rejection": {http.HandlerFunc(reject), "unable to upgrade streaming request: websocket: bad handshake (500 Internal Server Error): container not found"},
		"older":       {older{}, ""},
	} {
		for _, inProcess := range []bool{true, false} {
			if name == "older" && inProcess {
				continue // both are of one release
			}
			elsewhere := httptest.NewServer(c.node)
			defer elsewhere.Close()
			u, err := url.Parse(elsewhere.URL + "/exec/ns/p/c?input=1")
			if err != nil {
				t.Fatal(err)
			}
			to := connection{location: u, kubelet: &http.Transport{}, streams: translator.Options{Stdin: true, Stdout: true}}
			if inProcess {
				to.local = c.node
			}
			api := httptest.NewServer(http.HandlerFunc(to.session))
			defer api.Close()
			executor, err := remotecommand.NewWebSocketExecutor(&rest.Config{}, "GET", api.URL+"/anything")
			if err != nil {
				t.Fatal(err)
			}
			text := strings.Repeat("0123456789", 100_000)
			var out bytes.Buffer
			err = executor.StreamWithContext(t.Context(), remotecommand.StreamOptions{Stdin: strings.NewReader(text), Stdout: &out})
			switch {
			case c.want != "":
				if err == nil || err.Error() != c.want {
					t.Errorf("%s, in process %t: %v, want %s", name, inProcess, err, c.want)
				}
			case err != nil || out.String() != text:
				t.Errorf("%s, in process %t: %d of %d bytes, %v", name, inProcess, out.Len(), len(text), err)
			}
		}
	}
}
