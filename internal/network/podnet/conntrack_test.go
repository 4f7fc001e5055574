package podnet

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestConntrackLimitsAreOnlyRaised(t *testing.T) {
	dir := t.TempDir()
	for name, test := range map[string]struct{ before, want string }{
		"nf_conntrack_tcp_timeout_close_wait": {"60\n", "3600"},
		"nf_conntrack_max":                    {"99999999\n", "99999999"},
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(test.before), 0o600); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := raiseConntrackLimits(dir); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(path); err != nil || strings.TrimSpace(string(got)) != test.want {
			t.Errorf("%s: got %q, %v, want %s", name, got, err, test.want)
		}
	}
}
