package persist

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/migrate"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// Path returns the file with a cluster's saved settings.
func Path(l layout.Layout) string { return filepath.Join(l.Data, "settings.json") }

// SecretsPath returns the file from which a background server reads its secret settings.
func SecretsPath(l layout.Layout) string { return filepath.Join(l.Node(), "secret-flags.json") }

// RunningPath returns the file in which a server publishes its settings while it runs.
func RunningPath(l layout.Layout) string { return filepath.Join(l.Run, "settings.json") }

// Publish writes the file at RunningPath, and returns a function that removes it. The caller must hold the cluster's
// lock. A failure is only logged, because the server does not need the file.
func Publish(l layout.Layout, s settings.Settings) (remove func()) {
	values := s.Values().Only(func(name string) bool { return settings.Saved.Has(name) || name == "ephemeral" })
	if err := Save(RunningPath(l), values); err != nil {
		slog.Warn("Failed to publish the server's settings", "err", err)
	}
	return func() { _ = os.Remove(RunningPath(l)) }
}

// Load reads a file that Save has written. It returns nil if there is none.
func Load(path string) (v settings.Values, err error) {
	if err := atomicfile.ReadJSON(path, &v); err != nil {
		return nil, fmt.Errorf("read the settings in %s: %w", path, err)
	}
	migrate.UncheckedFlags(v)
	return v, nil
}

// Save writes the settings to a file that only its owner can read.
func Save(path string, v settings.Values) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return writeIfChanged(path, append(data, '\n'))
}

// writeIfChanged skips the write if the content is unchanged, so that a cluster can start on a full disk.
func writeIfChanged(path string, data []byte) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) {
		return nil
	}
	return atomicfile.Write(path, data, 0o600)
}
