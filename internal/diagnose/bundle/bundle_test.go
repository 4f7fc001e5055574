package bundle

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/settings"
)

func TestCredentialsAreScrubbedFromText(t *testing.T) {
	l := layout.Layout{Data: t.TempDir()}
	for file, text := range map[string]string{
		l.Registries():         `registries: {r.example: {username: u, password: 'hidden"registry'}}`,
		l.S3():                 `secretAccessKey: 0123456789`,
		l.Kubelet():            `staticPodURLHeader: {X-Key: [hidden-header]}`,
		l.ServiceEnvironment(): `HTTPS_PROXY="user:hidden/proxy@proxy.example:3128"`,
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	known := secrets{}
	known.addHost(l, 0)
	known.add("PASSWORD\nlifecycle\n-----BEGIN EC PRIVATE KEY-----") // they must not hide a credential from the patterns
	scrub := known.scrubber()
	for _, text := range []string{
		`err="login with hidden\"registry failed"`, "sent hidden-header", "proxy rejects hidden/proxy",
		"Get https://u:hid@hidden@host/a", `Get "https://host/a?sig=hidden"`, "Authorization: Bearer hidden-value", "eyJhidden.hidden.hidden",
		`err="Exec lifecycle hook ([mysql -phidden]) failed: hidden"`, "abcdef.hidden0123456789", "PASSWORD=hidden", `{\"token\": \"hidden\"}`, "-----BEGIN EC PRIVATE KEY-----\nhidden\n-----END EC PRIVATE KEY-----",
	} {
		if got := scrub(text); strings.Contains(got, "hidden") {
			t.Errorf("%s became %s", text, got)
		}
	}
	if got := scrub("key 0123456789"); got != "key "+redacted {
		t.Errorf("got %q, want a credential of digits to be redacted", got)
	}
	const harmless = `msg="Pulled" image=https://r.example/app@sha256:0123 pod=default/web`
	if got := scrub(harmless); got != harmless {
		t.Errorf("%s became %s", harmless, got)
	}
	if shown, _ := splitFlags([]string{"--token", "hidden", "--manifest-url-header=a:hidden", "--max-pods=7", "--manifest-url=https://pods.example/hidden"}); strings.Contains(strings.Join(shown, " "), "hidden") || shown[3] != "--max-pods=7" {
		t.Errorf("flags: %v", shown)
	}
}

func TestAStoppedClustersBundleHasItsSettingsWithoutSecrets(t *testing.T) {
	l := layout.Layout{Data: t.TempDir()}
	const kubelet = `{podPidsLimit: 99, staticPodURL: "https://pods.example/hidden?a=b", staticPodURLHeader: {A: [hidden-field, hidden]}}`
	saved := settings.Values{
		"max-pods": {"7"}, "kubelet-settings": {kubelet},
		"manifest-url": {"https://pods.example/hidden"}, "manifest-url-header": {"A:hidden", "B:hidden-flag"},
	}
	if err := persist.Save(persist.Path(l), saved); err != nil {
		t.Fatal(err)
	}
	quoting := Part{"quoting.txt", func(_ context.Context, w io.Writer) error {
		_, err := io.WriteString(w, "sent hidden-field and hidden-flag")
		return err
	}}

	var archive bytes.Buffer
	if _, err := Write(t.Context(), &archive, Source{Layout: l, Parts: []Part{quoting}}); err != nil {
		t.Fatal(err)
	}
	reader, err := gzip.NewReader(&archive)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(reader)
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{
		"--max-pods=7": true, `"podPidsLimit":99`: true, "--manifest-url=" + redacted: true, "hidden": false,
	} {
		if got := bytes.Contains(text, []byte(part)); got != want {
			t.Errorf("the bundle has %s: %t, want %t", part, got, want)
		}
	}

	if shown, _ := splitFlags([]string{"--kubelet-settings", kubelet}); strings.Contains(shown[1], "hidden") {
		t.Errorf("got the flags %q, want no secret", shown)
	}
}

func TestFilesAreTruncatedAtLineBoundaries(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(log, []byte(strings.Repeat("an old line\n", fileLimit/10)+"the last line\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	text, err := collect(t.Context(), Part{Write: tail(log)})
	if err != nil || len(text) > fileLimit || !strings.HasPrefix(text, "an old line\n") || !strings.HasSuffix(text, "the last line\n") {
		t.Errorf("a log has %d bytes: %v", len(text), err)
	}
	text, err = collect(t.Context(), Part{Write: commands("yes endless-output")})
	if err == nil || len(text) > fileLimit || !strings.HasSuffix(text, "\nendless-output\n") {
		t.Errorf("a command's output has %d bytes: %v", len(text), err)
	}
}
