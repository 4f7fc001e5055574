package kind

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/trust"
)

// fakeProa has the running cluster "kind", whose kubeconfig also names a plugin and a proxy.
const fakeProa = `#!/bin/sh
case $1 in
list) echo '{"clusters": [{"name": "kind-kind", "dataDir": "/data", "running": true, "rootless": true}]}' ;;
settings) echo '{"settings": {"node-name": ["kind-control-plane"]}}' ;;
kubeconfig | up) echo 'current-context: c
contexts: [{name: c, context: {cluster: c, user: c}}]
clusters: [{name: c, cluster: {server: "'$API'", certificate-authority-data: '$CERT', proxy-url: "http://planted"}}]
users: [{name: c, user: {client-certificate-data: '$CERT', client-key-data: '$KEY', exec: {command: planted}}}]' ;;
image) cat ;;
*) echo "$@" ;;
esac
`

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func content(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

// serveAPI starts the API server of fakeProa, which accepts every object.
func serveAPI(t *testing.T) {
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(api.Close)

	cert, key, err := pki.PEM(api.TLS.Certificates[0])
	check(t, err)
	t.Setenv("API", api.URL)
	t.Setenv("CERT", base64.StdEncoding.EncodeToString(cert))
	t.Setenv("KEY", base64.StdEncoding.EncodeToString(key))
}

// newHost returns a host with fakeProa, and changes to an empty directory.
func newHost(t *testing.T) Host {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("KUBECONFIG", "config")
	for _, name := range []string{nameEnv, modeEnv, trust.Env} {
		t.Setenv(name, "")
	}
	serveAPI(t)

	h := Host{Executable: filepath.Join(t.TempDir(), "it's proa"), Modes: []Mode{Root}}
	check(t, os.WriteFile(h.Executable, []byte(fakeProa), 0o755))
	return h
}

// expect runs a command line, and returns its output, which must contain want.
func expect(t *testing.T, h Host, line, want string) string {
	t.Helper()
	var out strings.Builder
	h.In, h.Out, h.Err = strings.NewReader("piped"), &out, &out
	code := Main(t.Context(), strings.Fields(line), h)
	if got := fmt.Sprint(out.String(), "exit ", code); !strings.Contains(got, want) {
		t.Errorf("%s: want %q in %q", line, want, got)
	}
	return strings.TrimSpace(out.String())
}

func TestDownloadToTheLauncherLeavesProaIntact(t *testing.T) {
	h := newHost(t)
	path := expect(t, h, "path", "/kind\nexit 0")

	check(t, os.WriteFile(path, []byte("download"), 0o755))
	if content(t, h.Executable) != fakeProa {
		t.Fatal("proa was overwritten")
	}

	expect(t, h, "path", versionEnv)
	if out, err := exec.Command(path, "a  b").Output(); err != nil || string(out) != "kind a  b\n" {
		t.Errorf("the restored launcher printed %q, %v", out, err)
	}
}

func TestKubeconfigIsPrivateAndHasOnlyCertificates(t *testing.T) {
	h := newHost(t)
	check(t, os.WriteFile("config", []byte("# mine\n"), 0o644))
	expect(t, h, "export kubeconfig", "exit 0")
	expect(t, h, "create cluster -n private", "exit 0")

	all := content(t, "config") + expect(t, h, "get kubeconfig", "exit 0")
	if strings.Contains(all, "planted") || strings.Count(all, "client-key-data") != 3 || !strings.HasPrefix(all, "# mine") {
		t.Error(all)
	}
	if info, err := os.Stat("config"); err != nil || info.Mode() != 0o600 {
		t.Error(info, err)
	}
}

func TestDashIsAStreamOrAnError(t *testing.T) {
	h := newHost(t)
	for line, want := range map[string]string{
		"export kubeconfig --kubeconfig -":      "current-context: kind-kind",
		"create cluster -n dash --kubeconfig -": "current-context: kind-dash",
		"load image-archive -":                  "Image: piped",
		"delete cluster --kubeconfig -":         "exit 1",
		"delete clusters -A --kubeconfig -":     "exit 1",
		"export logs -":                         "exit 1",
	} {
		expect(t, h, line, want)
	}
	if files, err := os.ReadDir("."); err != nil || len(files) > 0 {
		t.Error("written:", files, err)
	}
}

func TestRootRejectsOtherUsersPaths(t *testing.T) {
	hosttest.NeedRoot(t)
	h := newHost(t)
	const header = "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\n"
	check(t, os.Mkdir("theirs", 0o755), os.WriteFile("theirs/kind.yaml", []byte(header), 0o644), os.Chown("theirs", 4242, 4242))
	check(t, os.WriteFile("mount.yaml", []byte(header+"nodes: [{extraMounts: [{hostPath: theirs/new, containerPath: /a}]}]"), 0o644))
	check(t, os.MkdirAll("logs/namespaces", 0o755), os.Symlink("../../theirs", "logs/namespaces/default"))
	cache, err := filepath.Abs("theirs")
	check(t, err)
	t.Setenv("XDG_CACHE_HOME", cache)

	for _, line := range []string{
		"create cluster -n theirs --config theirs/kind.yaml", "convert --config theirs/kind.yaml",
		"create cluster -n theirs --config mount.yaml", "create cluster -n theirs --kubeconfig theirs/config",
		"export kubeconfig --kubeconfig theirs/config", "delete cluster --kubeconfig theirs/config",
		"export logs theirs", "export logs logs", "path", "build node-image v1.36.1",
	} {
		expect(t, h, line, "belongs to another user")
	}
	if files, err := os.ReadDir("theirs"); err != nil || len(files) != 1 {
		t.Error("written:", files, err)
	}
}
