package images

import (
	"archive/tar"
	"path/filepath"

	"github.com/containerd/containerd/v2/pkg/archive"
	"github.com/moby/sys/userns"
	"golang.org/x/sys/unix"
)

// opaqueMark is the whiteout file that marks its directory as opaque, hiding the contents of lower layers.
const opaqueMark = ".wh..wh..opq"

// convertWhiteout converts a layer's whiteout to the overlayfs format. In a user namespace overlayfs reads the opaque
// marker from a different xattr; see overlayOptions.
func convertWhiteout(header *tar.Header, path string) (bool, error) {
	if filepath.Base(path) == opaqueMark && userns.RunningInUserNS() {
		return false, unix.Setxattr(filepath.Dir(path), "user.overlay.opaque", []byte{'y'}, 0)
	}
	return archive.OverlayConvertWhiteout(header, path)
}
