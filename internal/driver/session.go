package driver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/proa-project/proa/internal/cluster/handle"
	"github.com/proa-project/proa/internal/cluster/handle/link"
	"github.com/proa-project/proa/internal/sys/failure"
	"github.com/proa-project/proa/internal/sys/pty"
)

// closeTimeout bounds the wait for the daemon's CLI after a session has ended.
const closeTimeout = 10 * time.Second

// detachKeys overrides those that the user has configured.
const detachKeys = "--detach-keys=" + link.DetachKeys

// session is a connection to the gateway.
type session struct {
	*link.Conn
	cluster *cluster
	cli     *exec.Cmd
	served  chan struct{}
	lingers bool // see link.Command.Linger
	// names holds pairs of a text that commands print, and its replacement.
	names []string
}

// connect opens a session in the running container. For a stopped cluster, it uses a temporary one with the same volumes.
func (c *cluster) connect(ctx context.Context) (*session, error) {
	if !c.container.State.Running {
		return c.connectTemporary(ctx, nil)
	}
	return c.connectRunning(ctx)
}

func (c *cluster) connectRunning(ctx context.Context) (*session, error) {
	s, err := c.open(ctx, "exec", "--interactive", detachKeys, c.Container, link.Gateway, "session")
	if errors.As(err, new(link.VersionError)) {
		err = fmt.Errorf("%w. To switch the cluster to this version, run %s and %s", err, c.advice("down"), c.advice("up"))
	}
	return s, err
}

func (c *cluster) connectTemporary(ctx context.Context, mounts []string) (*session, error) {
	if err := c.findImage(ctx); err != nil {
		return nil, err
	}
	return c.open(ctx, append(c.hostFlags(mounts), "--rm", "--interactive", detachKeys, "--log-driver=none", c.image.ID, "session")...)
}

func (c *cluster) open(ctx context.Context, args ...string) (*session, error) {
	// The CLI must survive Ctrl-C, so that an interrupted command can finish and report.
	s := &session{cluster: c, cli: c.Daemon.Command(context.WithoutCancel(ctx), args...), served: make(chan struct{})}
	var stderr bytes.Buffer
	s.cli.Stderr, s.cli.SysProcAttr = &stderr, detached()
	w, inErr := s.cli.StdinPipe()
	r, outErr := s.cli.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	err := s.cli.Start()
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, s.kill)()
	if s.Conn, err = link.Connect(r, w); err != nil {
		w.Close()
		s.wait()
		if message := strings.TrimSpace(stderr.String()); message != "" && !errors.As(err, new(link.VersionError)) {
			err = errors.New(message)
		}
		return nil, err
	}
	s.Mounts = c.Mounts
	handlers := c.offer.handlers(s.Conn)
	go func() {
		defer close(s.served)
		s.Serve(handlers)
	}()
	return s, nil
}

func (s *session) kill() { _ = s.cli.Process.Kill() }

func (s *session) wait() {
	defer time.AfterFunc(closeTimeout, s.kill).Stop()
	_ = s.cli.Wait() // operations report their own errors
}

func (s *session) close() {
	if s.Conn.Close(); s.lingers {
		s.kill()
	}
	s.wait()
	<-s.served
}

// streams are the standard streams of a command. Nil means no input, and the client's outputs.
type streams struct {
	in       io.Reader
	out, err io.Writer
}

// run runs a command for the cluster, and replaces the container's paths in the output that goes to the user.
func (s *session) run(ctx context.Context, command link.Command, std streams) error {
	c := s.cluster
	if std.out == nil {
		defer s.describeTerminal(&command)()
		std.out = s.translated(c.Out)
	}
	if std.err == nil {
		std.err = s.translated(c.Err)
	}
	command.Env = append(command.Env, environment("NO_COLOR", "TERM", "COLUMNS", "LC_ALL", "LC_CTYPE", "LANG", failure.Env)...)
	_, command.UTCOffset = time.Now().Zone()
	s.lingers = s.lingers || command.Linger
	stream, err := s.Start(link.OpRun, command)
	if err != nil {
		return err
	}
	defer s.forwardHurry(command)()
	defer context.AfterFunc(ctx, func() {
		time.AfterFunc(closeTimeout, s.kill) // the daemon may not respond
		stream.Cancel()
	})()
	return exchange(stream, std)
}

// runProgram runs a command with the client's streams unchanged, and interactively if they are a console.
func (s *session) runProgram(ctx context.Context, command link.Command) error {
	c := s.cluster
	if console := pty.ConsoleOf(c.In, c.Out, c.Err); console != nil {
		defer s.describeTerminal(&command)()
		command.Interactive = true
		detach, err := console.Attach(func(size pty.Size) {
			_ = s.Call(ctx, link.OpResize, size, nil) // run reports a lost connection
		})
		if err != nil {
			return err
		}
		defer detach()
	}
	return s.run(ctx, command, streams{c.In, c.Out, c.Err})
}

// exchange copies a command's streams until it exits.
func exchange(stream *link.Stream, std streams) error {
	failures := make(chan error, 3)
	pump := func(to io.Writer, from io.Reader) {
		if _, err := io.Copy(to, from); err != nil && !errors.Is(err, io.EOF) { // EOF: the command has exited
			failures <- err
			stream.Close()
		}
		if lines, ok := to.(*lineWriter); ok {
			_ = lines.flush() // only an unterminated line is left
		}
	}
	go func() {
		if std.in != nil {
			pump(stream, std.in)
		}
		_ = stream.CloseWrite() // fails if the command has exited
	}()
	var outputs sync.WaitGroup
	outputs.Go(func() { pump(std.out, stream) })
	outputs.Go(func() { pump(std.err, stream.Stderr()) })
	outputs.Wait()
	var code handle.ExitCode
	err := stream.Wait(&code)
	switch {
	case len(failures) > 0:
		return <-failures
	case code != 0:
		return code
	}
	return err
}

// describeTerminal gives the command a terminal if the client has one that understands ANSI sequences.
func (s *session) describeTerminal(command *link.Command) (restore func()) {
	f, ok := s.cluster.Out.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return func() {}
	}
	command.Terminal, command.Size = true, pty.SizeOf(f)
	restore, err := enableANSI(f)
	if err != nil {
		command.Env = append(command.Env, "NO_COLOR=1")
	}
	return restore
}

// environment returns those of the variables that are set.
func environment(names ...string) (env []string) {
	for _, name := range names {
		if value, set := os.LookupEnv(name); set {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// scratchDir matches the start of the absolute path of a session's copy.
var scratchDir = regexp.MustCompile(regexp.QuoteMeta(link.ScratchPrefix) + `\d+/`)

// translated returns a writer that replaces the container's paths with the client's. Paths keep their forward slashes,
// which Windows accepts and JSON need not escape.
func (s *session) translated(w io.Writer) *lineWriter {
	c, data := s.cluster, link.DataDir(s.cluster.name)
	names := append(slices.Clone(s.names), "--data-dir "+data, "--name "+c.name, data+"/kubeconfig", filepath.ToSlash(c.file(kubeconfigFile)))
	for _, local := range slices.Concat(c.Mounts, c.Copies) {
		names = append(names, mountedAt(local), filepath.ToSlash(local), c.copiedTo(local), filepath.ToSlash(local))
	}
	replacer := strings.NewReplacer(names...)
	hasCopies := len(s.names) > 0
	return &lineWriter{write: func(line string) error {
		if hasCopies {
			line = scratchDir.ReplaceAllLiteralString(line, "./")
		}
		_, err := io.WriteString(w, replacer.Replace(line))
		return err
	}}
}

// maxBuffered bounds what the client holds of a response or a line from the container.
const maxBuffered = 1 << 20

// response collects output that the client parses.
type response []byte

func (r *response) Write(p []byte) (int, error) {
	if len(*r)+len(p) > maxBuffered {
		return 0, errors.New("the container's response is too long")
	}
	*r = append(*r, p...)
	return len(p), nil
}

// lineWriter passes its input on line by line.
type lineWriter struct {
	write   func(line string) error
	pending []byte
}

func (l *lineWriter) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		l.pending = append(l.pending, line...)
		if bytes.HasSuffix(line, []byte("\n")) || len(l.pending) > maxBuffered {
			if err := l.flush(); err != nil {
				return 0, err
			}
		}
	}
	return len(p), nil
}

func (l *lineWriter) flush() error {
	line := string(l.pending)
	if l.pending = nil; line == "" {
		return nil
	}
	return l.write(line)
}
