package machine

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/proa-project/proa/internal/config/layout"
)

func TestEveryKindOfFileCountsAsAdded(t *testing.T) {
	for name, c := range map[string]struct {
		create func(path string) error
		want   bool
	}{
		"a directory":   {func(path string) error { return os.Mkdir(path, 0o755) }, false},
		"a file":        {func(path string) error { return os.WriteFile(path, []byte("x"), 0o644) }, true},
		"an empty file": {func(path string) error { return os.WriteFile(path, nil, 0o644) }, true},
		"a symlink":     {func(path string) error { return os.Symlink("v2", path) }, true},
	} {
		for _, dir := range []string{"/var/lib", "/var/lib/store/below"} {
			m := &Machine{Layout: layout.Layout{Data: t.TempDir()}, Log: slog.Default()}
			must(t, os.MkdirAll(filepath.Join(m.Layout.HostPaths(), dir), 0o755))
			must(t, m.makeFiles())
			must(t, c.create(filepath.Join(m.Layout.HostPaths(), dir, "added")))
			if got := HasAddedFiles(m.Layout); got != c.want {
				t.Errorf("%s in %s: got %t, want %t", name, dir, got, c.want)
			}
		}
	}
}
