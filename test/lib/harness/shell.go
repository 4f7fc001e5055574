package harness

import (
	"errors"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/internal/runtime/images/registrytest"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/cluster"
)

// functions are available in every script. eventually repeats a command until it succeeds, and prints only its last output.
const functions = `
eventually() {
	for _ in $(seq 240); do
		if _output=$("$@" 2>/dev/null); then [ -z "$_output" ] || printf '%s\n' "$_output"; return; fi
		sleep 0.5
	done
	"$@"
}
fails() { if "$@"; then return 1; fi; }
`

// Shell runs a test's scripts on an isolated host, in the directory that all hosts of its Lab share. A copy with other
// fields is another shell.
type Shell struct {
	*testing.T
	Lab  *cluster.Lab
	Host *cluster.Host

	Prelude string // precedes every script
	// As, if set, converts a script to the command with which root runs it, as cluster.AsUser does.
	As func(script string) string
	// Trim removes the white space around a script's output.
	Trim bool
}

// NewLab returns an isolated network without hosts.
func NewLab(t testing.TB) *cluster.Lab {
	t.Helper()
	hosttest.NeedRoot(t)
	dir, err := os.MkdirTemp("", "proa-") // only root may enter t.TempDir
	Check(t, err)
	lab, err := cluster.NewLab(dir)
	Check(t, err)
	t.Cleanup(func() {
		if err := errors.Join(lab.Close(), os.Remove(dir)); err != nil {
			t.Error(err)
		}
	})
	return lab
}

// NewHost returns root's shell on the only host of a new Lab.
func NewHost(t *testing.T, name string) Shell {
	t.Helper()
	lab := NewLab(t)
	host, err := lab.AddHost(name, Binary(t))
	Check(t, err)
	Check(t, host.PowerOn())
	return Shell{T: t, Lab: lab, Host: host}
}

// NewLaptop is like NewHost, but the host also has a private /etc, and the user of cluster.AsUser.
func NewLaptop(t *testing.T) Shell {
	t.Helper()
	lab := NewLab(t)
	host, err := lab.AddLaptop(Binary(t))
	Check(t, err)
	return Shell{T: t, Lab: lab, Host: host}
}

// AddDaemon starts "docker" or "podman" on another host, for this laptop.
func (s Shell) AddDaemon(driver string) *cluster.Daemon {
	s.Helper()
	daemon, err := s.Lab.AddDaemon(driver, filepath.Dir(Binary(s)), s.Host)
	s.Check(err)
	s.Cleanup(daemon.RemoveContainers)
	return daemon
}

// Root returns root's shell on a host of the same Lab, without the prelude.
func (s Shell) Root(host *cluster.Host) Shell { return Shell{T: s.T, Lab: s.Lab, Host: host} }

// Check fails the test if there is an error.
func (s Shell) Check(err error) {
	s.Helper()
	Check(s.T, err)
}

// Share writes a file into the shared directory.
func (s Shell) Share(name, content string) {
	s.Helper()
	s.Check(os.WriteFile(s.Lab.Path(filepath.Join(s.Lab.Shared(), name)), []byte(content), 0o644))
}

// ShareImage builds an image, and writes it into the shared directory as `docker save` would.
func (s Shell) ShareImage(file, tag string, build func() (*imagetest.Built, error)) {
	s.Helper()
	archive, err := os.ReadFile(Archive(s, tag, build))
	s.Check(err)
	s.Share(file, string(archive))
}

// ServeBusybox starts a registry that has busybox as app:1, at an address of the host.
func (s Shell) ServeBusybox(address string) http.Handler {
	s.Helper()
	busybox, err := imagetest.Busybox()
	s.Check(err)
	registry := registrytest.Start(s, registrytest.Options{})
	registry.Push(s, "app:1", busybox)

	listener, err := s.Host.Listen(address)
	s.Check(err)
	server := &http.Server{Handler: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: registry.Host})}
	s.Cleanup(func() { s.Check(server.Close()) })
	go func() { _ = server.Serve(listener) }() // until Close
	return server.Handler
}

// Try runs a script until its first error, and returns its output.
func (s Shell) Try(script string) (string, error) {
	script = functions + s.Prelude + "\n" + script
	if s.As != nil {
		script = s.As(script)
	}
	out, err := s.Host.Run(script)
	if s.Trim {
		out = strings.TrimSpace(out)
	}
	return out, err
}

// Must runs a script that must succeed.
func (s Shell) Must(script string) {
	s.Helper()
	s.Expect("", script)
}

// Expect runs a script that must succeed, with output that matches a regular expression in which "." matches newlines.
func (s Shell) Expect(want, script string) {
	s.Helper()
	out, err := s.Try(script)
	s.Logf("$ %s\n%s", script, out)
	if err != nil || !regexp.MustCompile("(?s)"+want).MatchString(out) {
		s.Fatalf("want success and the output %q; error: %v", want, err)
	}
}

// Await is like Expect, but first waits for the script to succeed.
func (s Shell) Await(want, script string) {
	s.Helper()
	waittest.Poll(time.Minute, func() bool {
		_, err := s.Try(script)
		return err == nil
	})
	s.Expect(want, script)
}
