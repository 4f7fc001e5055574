package layercache

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// An anchor is an empty file with one hard link in a User's directory and one in its image store. The link count shows
// that the store still exists even after it is renamed. Errors are ignored, because a store on another file system cannot
// have an anchor and is tracked only by its path.

// anchorPaths returns the paths of the anchor's two hard links. A store has one anchor per cache.
func (u *User) anchorPaths() (inCache, inStore string) {
	var st unix.Stat_t
	_ = unix.Stat(u.cache.dir, &st)
	return filepath.Join(u.dir, anchorFile), filepath.Join(u.root, fmt.Sprint("cache-anchor-", st.Ino))
}

// addAnchor creates the anchor. A renamed store keeps its old anchor until renewAnchor runs.
func (u *User) addAnchor() {
	inCache, inStore := u.anchorPaths()
	_ = unix.Mknod(inCache, unix.S_IFREG|0o600, 0)
	_ = os.Link(inCache, inStore)
}

// renewAnchor replaces the old anchor of a renamed store, which releases the references held under the old path. u must
// already hold all of the store's layers.
func (u *User) renewAnchor() {
	if isAnchored(u.dir) {
		return
	}
	_, inStore := u.anchorPaths()
	_ = os.Remove(inStore)
	u.addAnchor()
}

// isAnchored reports whether the anchor in the User directory dir is still linked from a store.
func isAnchored(dir string) bool {
	var st unix.Stat_t
	return unix.Lstat(filepath.Join(dir, anchorFile), &st) == nil && st.Nlink > 1
}
