// Package registrytest runs a real registry, Debian's docker-registry, on a loopback port for the duration of a test,
// and pushes images to it.
package registrytest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/porttest"
	"golang.org/x/crypto/bcrypt"
)

// Options configures a registry. If a user name is set, the registry requires authentication.
type Options struct {
	Username, Password string
}

// Registry is a running registry.
type Registry struct {
	Host string // 127.0.0.1:port
	opts Options
	dir  string
	cmd  *exec.Cmd
	log  bytes.Buffer
	done chan struct{}
}

// At returns a client of a running registry, for Push and Upload.
func At(host string) *Registry { return &Registry{Host: host} }

// Start runs a registry and stops it when the test finishes.
func Start(t testing.TB, opts Options) *Registry {
	t.Helper()
	hosttest.NeedProgram(t, "docker-registry")
	r, err := Run(opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// Run starts a registry. Call Close to stop it and remove its files.
func Run(opts Options) (*Registry, error) {
	port, err := porttest.FreePort()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "proa-registry-")
	if err != nil {
		return nil, err
	}
	r := &Registry{Host: fmt.Sprint("127.0.0.1:", port), opts: opts, dir: dir, done: make(chan struct{})}
	if err := r.configure(); err != nil {
		r.Close()
		return nil, err
	}
	if err := r.start(); err != nil {
		r.cmd = nil
		r.Close()
		return nil, fmt.Errorf("install docker-registry: %w", err)
	}
	if err := r.await(); err != nil {
		r.Close()
		return nil, fmt.Errorf("docker-registry: %w\n%s", err, r.log.String())
	}
	return r, nil
}

func (r *Registry) configure() error {
	config := fmt.Sprintf("version: 0.1\nlog: {level: warn}\nstorage:\n  filesystem: {rootdirectory: %s}\n  delete: {enabled: true}\nhttp: {addr: %q}\n", filepath.Join(r.dir, "data"), r.Host)
	if r.opts.Username != "" {
		hash, err := bcrypt.GenerateFromPassword([]byte(r.opts.Password), bcrypt.MinCost)
		if err != nil {
			return err
		}
		file := filepath.Join(r.dir, "htpasswd")
		if err := os.WriteFile(file, fmt.Appendf(nil, "%s:%s\n", r.opts.Username, hash), 0o600); err != nil {
			return err
		}
		config += fmt.Sprintf("auth:\n  htpasswd: {realm: test, path: %s}\n", file)
	}
	return os.WriteFile(filepath.Join(r.dir, "config.yml"), []byte(config), 0o600)
}

// start starts the registry with Pdeathsig, so that it dies with this process. The kernel sends that signal when the
// parent thread exits, so a goroutine stays locked to the thread until the registry exits.
func (r *Registry) start() error {
	r.cmd = exec.Command("docker-registry", "serve", filepath.Join(r.dir, "config.yml"))
	r.cmd.Stdout, r.cmd.Stderr = &r.log, &r.log
	r.cmd.Env = append(os.Environ(), "OTEL_TRACES_EXPORTER=none")
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := r.cmd.Start()
		started <- err
		if err == nil {
			_ = r.cmd.Wait() // an error is expected, because Close kills the process
			close(r.done)
		}
	}()
	return <-started
}

func (r *Registry) await() error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	for {
		if resp, err := http.Get("http://" + r.Host + "/v2/"); err == nil {
			resp.Body.Close()
			return nil
		}
		select {
		case <-r.done:
			return errors.New("the process exited before it was ready")
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Close stops the registry and removes its files.
func (r *Registry) Close() {
	if r.cmd != nil {
		_ = r.cmd.Process.Kill() // the process may have exited already
		<-r.done
	}
	os.RemoveAll(r.dir)
}

// Push uploads an image as name, like "library/busybox:1", and returns the
// reference to pull it by.
func (r *Registry) Push(t testing.TB, name string, img *imagetest.Built) string {
	t.Helper()
	ref, err := r.Upload(name, img)
	if err != nil {
		t.Fatal(err)
	}
	return ref
}

// Upload is like Push but returns an error instead of failing a test.
func (r *Registry) Upload(name string, img *imagetest.Built) (string, error) {
	repo, tag, ok := strings.Cut(name, ":")
	if !ok {
		tag = "latest"
	}
	for _, b := range img.Blobs {
		if b.Digest == img.Target.Digest {
			continue // the top-level manifest is pushed by tag below
		}
		push := r.pushBlob
		if strings.Contains(b.MediaType, "manifest") {
			push = func(repo string, b imagetest.Blob) error { return r.pushManifest(repo, b.Digest.String(), b) }
		}
		if err := push(repo, b); err != nil {
			return "", err
		}
	}
	return r.Host + "/" + repo + ":" + tag, r.pushManifest(repo, tag, img.Target)
}

func (r *Registry) pushBlob(repo string, b imagetest.Blob) error {
	if _, err := r.do(http.MethodHead, "http://"+r.Host+"/v2/"+repo+"/blobs/"+b.Digest.String(), "", nil); err == nil {
		return nil
	}
	header, err := r.do(http.MethodPost, "http://"+r.Host+"/v2/"+repo+"/blobs/uploads/", "", nil)
	if err != nil {
		return err
	}
	location := header.Get("Location")
	if strings.HasPrefix(location, "/") {
		location = "http://" + r.Host + location
	}
	sep := "?"
	if strings.Contains(location, "?") {
		sep = "&"
	}
	_, err = r.do(http.MethodPut, location+sep+"digest="+b.Digest.String(), "application/octet-stream", b.Data)
	return err
}

func (r *Registry) pushManifest(repo, ref string, b imagetest.Blob) error {
	_, err := r.do(http.MethodPut, "http://"+r.Host+"/v2/"+repo+"/manifests/"+ref, b.MediaType, b.Data)
	return err
}

func (r *Registry) do(method, url, contentType string, body []byte) (http.Header, error) {
	req, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if contentType != "" {
		req.Header.Set("Content-Type", contentType)
	}
	if r.opts.Username != "" {
		req.SetBasicAuth(r.opts.Username, r.opts.Password)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= 300 {
		return nil, fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, text)
	}
	return resp.Header, nil
}
