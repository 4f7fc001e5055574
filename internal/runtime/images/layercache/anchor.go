package layercache

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// An anchor is an empty file with one hard link in the cache and one in an image store. Its link count tells the cache
// that the store still exists, even if the store was renamed. Errors are ignored: a store on another file system cannot
// have an anchor, and is then tracked only by its path.

// anchorPaths returns both paths of the anchor, a file that is hard-linked between the cache and the image store. A store
// has one anchor per cache.
func (u *User) anchorPaths() (inCache, inStore string) {
	var st unix.Stat_t
	_ = unix.Stat(u.cache.dir, &st)
	return filepath.Join(u.dir, anchorFile), filepath.Join(u.root, fmt.Sprint("cache-anchor-", st.Ino))
}

// addAnchor hard-links an empty file (the anchor) between the cache and the image store. The link count tells the cache
// that the store still exists. An existing anchor is not replaced; see renewAnchor.
func (u *User) addAnchor() {
	inCache, inStore := u.anchorPaths()
	_ = unix.Mknod(inCache, unix.S_IFREG|0o600, 0)
	_ = os.Link(inCache, inStore)
}

// renewAnchor replaces the hard link between the image store and the cache after the store was renamed. Without the old
// link, the cache may drop the layer references recorded under the store's old path. The caller must therefore first
// reference all of the store's layers through u.
func (u *User) renewAnchor() {
	if isAnchored(u.dir) {
		return
	}
	_, inStore := u.anchorPaths()
	_ = os.Remove(inStore)
	u.addAnchor()
}

// isAnchored reports whether an image store still has a hard link to the anchor file in dir, and so still exists.
func isAnchored(dir string) bool {
	var st unix.Stat_t
	return unix.Lstat(filepath.Join(dir, anchorFile), &st) == nil && st.Nlink > 1
}
