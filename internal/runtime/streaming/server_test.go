package streaming

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	clientspdy "k8s.io/client-go/transport/spdy"
	clientexec "k8s.io/client-go/util/exec"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/cri-streaming/pkg/streaming/portforward"
	server "k8s.io/cri-streaming/pkg/streaming/remotecommand"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
	utilexec "k8s.io/utils/exec"
)

func TestMain(m *testing.M) {
	// client-go leaves these behind when a WebSocket client is interrupted.
	const client = "k8s.io/client-go/tools/remotecommand."
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction(client+"(*streamProtocolV4).stream"), goleak.IgnoreAnyFunction(client+"(*streamProtocolV2).copyStdout.func1"),
		goleak.IgnoreAnyFunction(client+"watchErrorStream.func1"), goleak.IgnoreAnyFunction(client+"(*heartbeat).start"))
}

// fakeRuntime is a runtime whose commands are functions.
type fakeRuntime map[string]func(ctx context.Context, in io.Reader, out, errOut io.Writer, sizes <-chan server.TerminalSize) error

func (p fakeRuntime) Exec(ctx context.Context, _ string, cmd []string, in io.Reader, out, errOut io.WriteCloser, _ bool, sizes <-chan server.TerminalSize) error {
	return p[cmd[0]](ctx, in, out, errOut, sizes)
}

func (p fakeRuntime) Attach(ctx context.Context, _ string, in io.Reader, out, errOut io.WriteCloser, _ bool, sizes <-chan server.TerminalSize) error {
	return p["attach"](ctx, in, out, errOut, sizes)
}

// PortForward echoes what it gets at port 80 and sends data without end from port 82; nothing listens on others.
func (p fakeRuntime) PortForward(_ context.Context, _ string, port int32, stream io.ReadWriteCloser) error {
	defer stream.Close()
	switch port {
	case 80:
		_, err := io.Copy(stream, stream)
		return err
	case 82:
		for {
			if _, err := stream.Write(make([]byte, 1000)); err != nil {
				return fmt.Errorf("send: %w", err)
			}
		}
	}
	return errors.New("connection refused")
}

// rig is a server at a dedicated address.
type rig struct {
	*testing.T
	*Server
}

func start(t *testing.T, p fakeRuntime) rig {
	t.Helper()
	web := httptest.NewUnstartedServer(nil)
	s, err := New(web.Listener.Addr().String(), p)
	if err != nil {
		t.Fatal(err)
	}
	web.Config.Handler = s
	web.Start()
	t.Cleanup(web.Close)
	return rig{t, s}
}

// clients are the ways in which client-go runs commands.
var clients = map[string]func(address string) (remotecommand.Executor, error){
	"SPDY": func(address string) (remotecommand.Executor, error) {
		u, err := url.Parse(address)
		if err != nil {
			return nil, err
		}
		return remotecommand.NewSPDYExecutor(&rest.Config{}, "POST", u)
	},
	"an old SPDY": func(address string) (remotecommand.Executor, error) {
		u, err := url.Parse(address)
		if err != nil {
			return nil, err
		}
		transport, upgrader, err := clientspdy.RoundTripperFor(&rest.Config{})
		if err != nil {
			return nil, err
		}
		return remotecommand.NewSPDYExecutorForProtocols(transport, upgrader, "POST", u, server.StreamProtocolV3Name)
	},
	"WebSocket": func(address string) (remotecommand.Executor, error) {
		return remotecommand.NewWebSocketExecutor(&rest.Config{}, "GET", address)
	},
}

func (r rig) exec(client, command string, tty bool, o remotecommand.StreamOptions) error {
	r.Helper()
	reply, err := r.GetExec(&runtimeapi.ExecRequest{ContainerId: "c", Cmd: []string{command}, Tty: tty, Stdin: o.Stdin != nil, Stdout: o.Stdout != nil, Stderr: o.Stderr != nil})
	if err != nil {
		r.Fatal(err)
	}
	executor, err := clients[client](reply.Url)
	if err != nil {
		r.Fatal(err)
	}
	o.Tty = tty
	ctx, cancel := context.WithTimeout(r.Context(), 30*time.Second)
	defer cancel()
	return executor.StreamWithContext(ctx, o)
}

func TestExec(t *testing.T) {
	r := start(t, fakeRuntime{
		"fail": func(_ context.Context, in io.Reader, out, errOut io.Writer, _ <-chan server.TerminalSize) error {
			sent, err := io.ReadAll(in) // the end of the client's input comes, though the connection stays
			fmt.Fprintf(out, "got %s", sent)
			fmt.Fprint(errOut, "oops")
			return errors.Join(err, utilexec.CodeExitError{Err: errors.New("exit"), Code: 7})
		},
		"missing": func(context.Context, io.Reader, io.Writer, io.Writer, <-chan server.TerminalSize) error {
			return errors.New("no such file")
		},
		"deaf": func(_ context.Context, _ io.Reader, out, _ io.Writer, _ <-chan server.TerminalSize) error {
			_, err := fmt.Fprint(out, "done")
			return err
		},
	})
	for name := range clients {
		t.Run(name, func(t *testing.T) {
			r := rig{t, r.Server}
			var out, errOut bytes.Buffer
			err := r.exec(name, "fail", false, remotecommand.StreamOptions{Stdin: strings.NewReader("input"), Stdout: &out, Stderr: &errOut})
			var exit clientexec.CodeExitError
			if name == "an old SPDY" {
				if err == nil {
					t.Error("no error")
				}
			} else if !errors.As(err, &exit) || exit.Code != 7 {
				t.Errorf("exit: %v", err)
			}
			if out.String() != "got input" || errOut.String() != "oops" {
				t.Errorf("out %q, err %q", out.String(), errOut.String())
			}
			if err := r.exec(name, "missing", false, remotecommand.StreamOptions{Stdout: io.Discard}); err == nil || !strings.Contains(err.Error(), "no such file") {
				t.Errorf("a command that does not start: %v", err)
			}
			// A command may end before its input does.
			out.Reset()
			endless := &io.LimitedReader{R: zeros{}, N: 3 << 20}
			if err := r.exec(name, "deaf", false, remotecommand.StreamOptions{Stdin: endless, Stdout: &out}); err != nil || out.String() != "done" {
				t.Errorf("a command that does not read: %q, %v", out.String(), err)
			}
		})
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestLargeStreams(t *testing.T) {
	r := start(t, fakeRuntime{"cat": func(_ context.Context, in io.Reader, out, _ io.Writer, _ <-chan server.TerminalSize) error {
		_, err := io.Copy(out, in)
		return err
	}})
	random := make([]byte, 9<<20+123)
	for i := range random {
		random[i] = byte(rand.Uint32()) //nolint:gosec // any bytes will do
	}
	for name := range clients {
		var out bytes.Buffer
		if err := r.exec(name, "cat", false, remotecommand.StreamOptions{Stdin: bytes.NewReader(random), Stdout: &out}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if sha256.Sum256(out.Bytes()) != sha256.Sum256(random) {
			t.Errorf("%s: %d other bytes come back", name, out.Len())
		}
	}
}

// slow is a writer that first waits for a while.
type slow struct {
	bytes.Buffer
	wait time.Duration
}

func (s *slow) Write(p []byte) (int, error) {
	time.Sleep(s.wait)
	s.wait = 0
	return s.Buffer.Write(p)
}

// TestSlowClients checks that a client gets the whole output of a command that has exited long before it reads, though it
// sends something meanwhile.
func TestSlowClients(t *testing.T) {
	const size = 9 << 20
	r := start(t, fakeRuntime{"dump": func(_ context.Context, _ io.Reader, out, _ io.Writer, _ <-chan server.TerminalSize) error {
		_, err := io.CopyN(out, zeros{}, size)
		return err
	}})
	for _, name := range []string{"SPDY", "WebSocket"} {
		out := slow{wait: 300 * time.Millisecond}
		in := &io.LimitedReader{R: zeros{}, N: 3 << 20}
		if err := r.exec(name, "dump", false, remotecommand.StreamOptions{Stdin: in, Stdout: &out}); err != nil || out.Len() != size {
			t.Errorf("%s: %d of %d bytes, %v", name, out.Len(), size, err)
		}
	}
}

type sizes chan remotecommand.TerminalSize

func (s sizes) Next() *remotecommand.TerminalSize {
	size, ok := <-s
	if !ok {
		return nil
	}
	return &size
}

func TestTerminalSizes(t *testing.T) {
	r := start(t, fakeRuntime{"stty": func(_ context.Context, _ io.Reader, out, _ io.Writer, sizes <-chan server.TerminalSize) error {
		for range 2 {
			size := <-sizes
			fmt.Fprintf(out, "%dx%d ", size.Width, size.Height)
		}
		time.Sleep(50 * time.Millisecond) // the third one comes
		return nil
	}})
	for name := range clients {
		window := make(sizes, 3)
		window <- remotecommand.TerminalSize{Width: 80, Height: 24}
		window <- remotecommand.TerminalSize{Width: 100, Height: 30}
		window <- remotecommand.TerminalSize{Width: 120, Height: 40} // which is never read
		var out bytes.Buffer
		if err := r.exec(name, "stty", true, remotecommand.StreamOptions{Stdout: &out, TerminalSizeQueue: window}); err != nil || out.String() != "80x24 100x30 " {
			t.Errorf("%s: %q, %v", name, out.String(), err)
		}
		close(window)
	}
}

// A client disconnect cancels an attach session, but an exec command keeps running.
func TestClientDisconnects(t *testing.T) {
	for name := range clients {
		if name == "an old SPDY" {
			continue // the library notices when it writes
		}
		t.Run(name, func(t *testing.T) {
			began, attachEnded, finish := make(chan struct{}), make(chan error, 1), make(chan struct{})
			r := start(t, fakeRuntime{
				"attach": func(ctx context.Context, _ io.Reader, out, _ io.Writer, _ <-chan server.TerminalSize) error {
					fmt.Fprint(out, "x")
					began <- struct{}{}
					<-ctx.Done()
					attachEnded <- nil
					return nil
				},
				"work": func(ctx context.Context, _ io.Reader, out, _ io.Writer, _ <-chan server.TerminalSize) error {
					fmt.Fprint(out, "x")
					began <- struct{}{}
					<-finish
					attachEnded <- ctx.Err()
					return nil
				},
			})
			exec, err := r.GetExec(&runtimeapi.ExecRequest{Cmd: []string{"work"}, Stdout: true})
			if err != nil {
				t.Fatal(err)
			}
			attach, err := r.GetAttach(&runtimeapi.AttachRequest{Stdout: true})
			if err != nil {
				t.Fatal(err)
			}
			for _, address := range []string{attach.Url, exec.Url} {
				executor, err := clients[name](address)
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithCancel(t.Context())
				ended := make(chan struct{})
				go func() {
					defer close(ended)
					_ = executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdout: io.Discard})
				}()
				<-began
				cancel()
				<-ended
				if address == exec.Url {
					close(finish)
				}
				if err := <-attachEnded; err != nil {
					t.Errorf("%s: %v", address, err)
				}
			}
		})
	}
}

func TestSessionURLs(t *testing.T) {
	r := start(t, fakeRuntime{"true": func(context.Context, io.Reader, io.Writer, io.Writer, <-chan server.TerminalSize) error { return nil }})
	reply, err := r.GetExec(&runtimeapi.ExecRequest{Cmd: []string{"true"}, Stdout: true})
	if err != nil {
		t.Fatal(err)
	}
	executor, err := clients["SPDY"](reply.Url)
	if err != nil {
		t.Fatal(err)
	}
	o := remotecommand.StreamOptions{Stdout: io.Discard}
	if err := executor.StreamWithContext(t.Context(), o); err != nil {
		t.Error(err)
	}
	if err := executor.StreamWithContext(t.Context(), o); err == nil {
		t.Error("an address works twice")
	}
	if _, err := r.GetExec(&runtimeapi.ExecRequest{Cmd: []string{"true"}, Tty: true, Stderr: true}); err == nil {
		t.Error("a terminal with a stream of errors")
	}
	if _, err := r.GetAttach(&runtimeapi.AttachRequest{}); err == nil {
		t.Error("no streams")
	}
	plain, err := r.GetPortForward(&runtimeapi.PortForwardRequest{PodSandboxId: "s"})
	if err != nil {
		t.Fatal(err)
	}
	if resp, err := http.Get(plain.Url); err != nil || resp.StatusCode != http.StatusBadRequest {
		t.Errorf("without an upgrade: %+v, %v", resp, err)
	} else {
		resp.Body.Close()
	}
}

// forward opens a connection to a port, as kubectl port-forward does.
func forward(conn httpstream.Connection, id int, port string) (data, failure httpstream.Stream, err error) {
	headers := http.Header{portforward.PortHeader: {port}, portforward.PortForwardRequestIDHeader: {fmt.Sprint(id)}, portforward.StreamType: {portforward.StreamTypeError}}
	if id < 0 {
		delete(headers, portforward.PortForwardRequestIDHeader)
	}
	if failure, err = conn.CreateStream(headers); err != nil {
		return nil, nil, err
	}
	failure.Close()
	headers[portforward.StreamType] = []string{portforward.StreamTypeData}
	data, err = conn.CreateStream(headers)
	return data, failure, err
}

func TestPortForward(t *testing.T) {
	r := start(t, nil)
	reply, err := r.GetPortForward(&runtimeapi.PortForwardRequest{PodSandboxId: "s"})
	if err != nil {
		t.Fatal(err)
	}
	transport, err := spdy.NewRoundTripper(nil)
	if err != nil {
		t.Fatal(err)
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, reply.Url, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set(httpstream.HeaderProtocolVersion, portforward.ProtocolV1Name)
	response, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := transport.NewConnection(response)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, failure, err := forward(conn, 1000, "81"); err != nil {
		t.Error(err)
	} else if text, err := io.ReadAll(failure); err != nil || !strings.Contains(string(text), "error forwarding port 81 to pod s, uid : connection refused") {
		t.Errorf("a closed port: %q, %v", text, err)
	}
	if _, _, err := forward(conn, 1001, "0"); err == nil {
		t.Error("port 0 is forwarded")
	}
	// A client that cancels a download is no failure, at which kubectl would end all connections.
	if data, failure, err := forward(conn, 1002, "82"); err != nil {
		t.Error(err)
	} else {
		if _, err := io.ReadFull(data, make([]byte, 5000)); err != nil {
			t.Error(err)
		}
		_ = data.Reset()
		if text, err := io.ReadAll(failure); err != nil || len(text) > 0 {
			t.Errorf("a cancelled download: %q, %v", text, err)
		}
	}
	// The others keep working, also concurrently. Old clients send no ID.
	var all sync.WaitGroup
	for id := range 50 {
		all.Go(func() {
			data, failure, err := forward(conn, id, "80")
			if err != nil {
				t.Error(err)
				return
			}
			text := strings.Repeat(fmt.Sprint(id, " "), 50_000)
			go func() {
				_, _ = io.WriteString(data, text)
				data.Close()
			}()
			if got, err := io.ReadAll(data); err != nil || string(got) != text {
				t.Errorf("connection %d: %d other bytes come back, %v", id, len(got), err)
			}
			if text, err := io.ReadAll(failure); err != nil || len(text) > 0 {
				t.Errorf("connection %d: %s, %v", id, text, err)
			}
			conn.RemoveStreams(data, failure)
		})
	}
	all.Wait()
	data, _, err := forward(conn, -1, "80")
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(data, "x")
	data.Close()
	if got, err := io.ReadAll(data); err != nil || string(got) != "x" {
		t.Errorf("without an ID: %q, %v", got, err)
	}
}
