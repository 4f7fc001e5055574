package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/proa-project/proa/test/lib/fixture"
)

// This test is not parallel: nft starts a listing over whenever another cluster changes its rules, and a bundle waits only 20 s.
func TestASupportBundleHasNoSecrets(t *testing.T) {
	c := fixture.NewCluster(t)
	registries := fixture.Read(c.Data, "registries.yaml") + "\n  private.example: {username: u, password: PLANTED-registry}\n"
	if err := os.WriteFile(filepath.Join(c.Data, "registries.yaml"), []byte(registries), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Args = append(c.Args, "--manifest-url", "http://u:PLANTED-url@"+fixture.Registry.Host+"/pods?key=PLANTED-query",
		"--manifest-url-header", "X-Key:PLANTED-header")
	c.Env = []string{"HTTP_PROXY=http://u:PLANTED-proxy@" + fixture.Registry.Host}
	s := fixture.OnCluster(t, c)
	s.Kubectl("create", "secret", "generic", "s", "--from-literal=k=PLANTED-secret")
	s.Kubectl("create", "configmap", "c", "--from-literal=k=PLANTED-config")
	s.Kubectl("annotate", "node", s.Node(), "note=PLANTED-annotation")
	manifest := fixture.Busybox("leaks", ": PLANTED-command; "+fixture.Shell, "") + `    env: [{name: A, value: PLANTED-variable}]
    envFrom: [{secretRef: {name: s}}]
    readinessProbe: {periodSeconds: 1, exec: {command: [sh, -c, "echo PLANTED-probe $A $k; false"]}}
---` + fixture.Busybox("ends", "echo PLANTED-message >/dev/termination-log", "  restartPolicy: Never") + `---
{"apiVersion": "v1", "kind": "Event", "metadata": {"name": "e", "namespace": "default"}, "reason": "Quoted",
 "involvedObject": {"kind": "Pod", "name": "leaks", "namespace": "default"}, "message": "PLANTED-secret PLANTED-config PLANTED-variable PLANTED-registry"}
`
	_, err := c.Apply(t.Context(), strings.ReplaceAll(manifest, "NAMESPACE", s.Namespace)) // kubectl repeats it in an annotation
	s.Check(err)
	s.Kubectl("run", "typo", "--image=busybox:1.28", "--restart=Never", "--command", "--", `client -p PLANTED"start`)
	s.Ended("typo")
	s.Ended("ends")
	s.Until("the probe has failed", func() bool { return strings.Contains(s.Kubectl("get", "events"), "PLANTED-probe") })
	join, err := c.Proa(t.Context(), "token", "create", "--server", "https://127.0.0.1:1")
	token := regexp.MustCompile(`--token \w+\.(\w+)`).FindStringSubmatch(join)
	if err != nil || token == nil {
		t.Fatal(join, err)
	}
	forbidden := regexp.MustCompile(".{0,80}(PLANTED|PRIVATE KEY|last-applied|client-key-data|" + token[1] + ").{0,40}")

	// An empty log is left out.
	if err := os.WriteFile(filepath.Join(c.Data, "log", "keeper.log"), []byte("a line of the keeper\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	bundle := func(wants ...string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "bundle.tar.gz")
		if _, err := c.Proa(t.Context(), "support-bundle", file); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("the file: %v, %v", info, err)
		}
		text, err := exec.Command("gzip", "-dc", file).Output()
		if err != nil {
			t.Fatal(err)
		}
		if found := forbidden.FindAllString(string(text), 10); found != nil {
			t.Errorf("secrets in the bundle:\n%s", strings.Join(found, "\n"))
		}
		for _, want := range append(wants, "proa version", "doctor.txt", "Node is ready", "a line of the keeper", "table ip proa-"+c.ID(), "dev proa"+c.ID()) {
			if !strings.Contains(string(text), want) {
				t.Errorf("the bundle lacks %q", want)
			}
		}
	}
	bundle(`"name":"leaks"`, `"reason":"Unhealthy"`, `"reason":"Quoted"`, `"podCIDR"`, `"ready": true`, "--secret-flags=")
	if _, err := c.Proa(t.Context(), "down", "--keep-pods"); err != nil {
		t.Fatal(err)
	}
	bundle("proa is not running")
}
