package resolvconf

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFind(t *testing.T) {
	for _, c := range []struct {
		name, file, resolved string
		behind               bool
	}{
		{"systemd-resolved", "# stub\nnameserver 127.0.0.53\noptions edns0 trust-ad\nsearch example.org\n", "nameserver 192.0.2.53\n", true},
		{"an ordinary server", "nameserver 192.0.2.1\n", "nameserver 192.0.2.53\n", false},
		{"a server alongside it", "nameserver 127.0.0.53\nnameserver 192.0.2.1\n", "nameserver 192.0.2.53\n", false},
		{"systemd-resolved without servers", "nameserver 127.0.0.53\n", "# No DNS servers known.\n", false},
		{"no file of systemd-resolved", "nameserver 127.0.0.53\n", "", false},
	} {
		dir := t.TempDir()
		path, behind := filepath.Join(dir, "resolv.conf"), filepath.Join(dir, "resolved.conf")
		for file, text := range map[string]string{path: c.file, behind: c.resolved} {
			if text == "" {
				continue
			}
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		want := path
		if c.behind {
			want = behind
		}
		if got := find(path, behind); got != want {
			t.Errorf("%s: %s, want %s", c.name, got, want)
		}
	}
}
