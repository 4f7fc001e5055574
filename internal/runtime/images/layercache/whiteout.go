package layercache

import (
	"archive/tar"
	"path/filepath"

	"github.com/containerd/containerd/v2/pkg/archive"
	"github.com/moby/sys/userns"
	"golang.org/x/sys/unix"
)

const (
	whiteoutPrefix = ".wh."

	// opaqueMark is the whiteout file that marks its directory as opaque, hiding the contents of lower layers.
	opaqueMark = ".wh..wh..opq"
)

// opaqueXattr returns the name of the xattr that marks an overlayfs directory as opaque. In a user namespace it returns
// the user.* variant, because trusted.* xattrs cannot be set there.
func opaqueXattr() string {
	if userns.RunningInUserNS() {
		return "user.overlay.opaque"
	}
	return "trusted.overlay.opaque"
}

// ConvertWhiteout converts a layer's whiteout to the overlayfs format.
func ConvertWhiteout(header *tar.Header, path string) (bool, error) {
	if filepath.Base(path) == opaqueMark {
		return false, unix.Setxattr(filepath.Dir(path), opaqueXattr(), []byte{'y'}, 0)
	}
	return archive.OverlayConvertWhiteout(header, path)
}
