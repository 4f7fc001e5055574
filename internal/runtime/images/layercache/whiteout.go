package layercache

import (
	"archive/tar"
	"path/filepath"

	"github.com/containerd/containerd/v2/pkg/archive"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/whiteout"
)

// ConvertWhiteout converts a layer's whiteout to the overlayfs format.
func ConvertWhiteout(header *tar.Header, path string) (bool, error) {
	if filepath.Base(path) == whiteout.Opaque {
		return false, unix.Setxattr(filepath.Dir(path), whiteout.OpaqueXattr(), []byte{'y'}, 0)
	}
	return archive.OverlayConvertWhiteout(header, path)
}
