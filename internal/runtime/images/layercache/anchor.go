package layercache

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// An anchor is an empty file with one hard link in a user's directory and one in the store. Its link count shows that the
// store still exists after it was renamed. A store on another file system has none, and is found only by its path, so
// errors are ignored.

// anchorPaths returns both names of the user's anchor. A store has one for each cache.
func (u *User) anchorPaths() (inCache, inStore string) {
	var st unix.Stat_t
	_ = unix.Stat(u.cache.dir, &st)
	return filepath.Join(u.dir, anchorFile), filepath.Join(u.root, fmt.Sprint("cache-anchor-", st.Ino))
}

// addAnchor creates the anchor, unless the store still has the one of its previous path.
func (u *User) addAnchor() {
	inCache, inStore := u.anchorPaths()
	_ = unix.Mknod(inCache, unix.S_IFREG|0o600, 0)
	_ = os.Link(inCache, inStore)
}

// renewAnchor releases what the store held under a previous path. The user must hold all of the store's layers.
func (u *User) renewAnchor() {
	if isAnchored(u.dir) {
		return
	}
	_, inStore := u.anchorPaths()
	_ = os.Remove(inStore)
	u.addAnchor()
}

// isAnchored reports whether a store has the anchor of a user's directory.
func isAnchored(dir string) bool {
	var st unix.Stat_t
	return unix.Lstat(filepath.Join(dir, anchorFile), &st) == nil && st.Nlink > 1
}
