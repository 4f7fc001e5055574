package sysctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInotifyLimitsAreOnlyRaised(t *testing.T) {
	dir := t.TempDir()
	for name, test := range map[string]struct{ before, want string }{
		"max_user_instances": {"128\n", "8192"},
		"max_user_watches":   {"1048576\n", "1048576"},
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(test.before), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := RaiseInotifyLimits(dir); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || strings.TrimSpace(string(got)) != test.want {
			t.Errorf("%s: got %q, %v, want %s", name, got, err, test.want)
		}
	}
	if err := RaiseInotifyLimits(filepath.Join(dir, "missing")); err != nil {
		t.Errorf("a kernel without inotify: %v", err)
	}
}
