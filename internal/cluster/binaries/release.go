//go:build release

package binaries

import (
	"bytes"
	"embed"
	"fmt"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// payload is written by hack/release.sh before the build.
//
//go:embed payload/proa-keeper payload/pause
var payload embed.FS

// Dir extracts the embedded binaries into the data directory and returns their directory. An
// identical file is left alone, because it may be running.
func Dir(l layout.Layout) (string, error) {
	dir := filepath.Join(l.Data, "bin")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("install embedded binaries: %w", err)
	}
	for _, name := range []string{"proa-keeper", "pause"} {
		want, err := payload.ReadFile("payload/" + name)
		if err != nil {
			return "", fmt.Errorf("install embedded binaries: %w", err)
		}
		path := filepath.Join(dir, name)
		if have, err := os.ReadFile(path); err == nil && bytes.Equal(have, want) {
			continue
		}
		if err := atomicfile.Write(path, want, 0o700); err != nil {
			return "", fmt.Errorf("install embedded binaries: %w", err)
		}
	}
	return dir, nil
}

// Check always succeeds, because a release embeds the binaries that proa needs to run pods.
func Check() error { return nil }
