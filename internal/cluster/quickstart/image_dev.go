//go:build !release

package quickstart

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Image opens the image, an OCI archive next to this executable.
func Image() (io.ReadCloser, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("quickstart image: %w", err)
	}
	f, err := os.Open(filepath.Join(filepath.Dir(self), "quickstart.tar"))
	if err != nil {
		return nil, fmt.Errorf("quickstart image: %w; run `make build` to build it", err)
	}
	return f, nil
}
