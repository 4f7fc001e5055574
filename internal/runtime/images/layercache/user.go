package layercache

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// These entries in a User's directory hold metadata. All other entries are layer references.
const (
	rootLink    = "root"
	anchorFile  = "anchor"
	parentsFile = "parents" // identifies the image store's ancestor directories; see wasDeleted
	missingFile = "missing" // its mtime records when the store was first found missing
)

// User represents an image store that uses the cache. Each of its layer references is a file in the cache, so the
// layers are protected from deletion even while the store is closed. These files need no fsync: only a power failure
// can lose them, and then no container is using the layers anymore.
type User struct {
	cache *Cache
	root  string
	dir   string
	mu    sync.Mutex // held while references are dropped
}

// User returns a handle that an image store uses to reference cached layers. root is the store's directory.
func (c *Cache) User(root string) (*User, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	if root, err = filepath.EvalSymlinks(root); err != nil {
		return nil, err
	}
	id, err := userID(root)
	if err != nil {
		return nil, err
	}
	return &User{cache: c, root: root, dir: filepath.Join(c.usersDir(), id)}, nil
}

// Cache returns the cache that u belongs to.
func (u *User) Cache() *Cache { return u.cache }

// userID returns the ID of the image store at root: a hash of the directory's device, inode and path. The path alone is
// not unique, because it can be reused later or in another mount namespace.
func userID(root string) (string, error) {
	info, err := os.Stat(root)
	if err != nil {
		return "", err
	}
	st := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Appendf(nil, "%d %d %s", st.Dev, st.Ino, root))), nil
}

// Hold protects a layer from deletion until a later Sync finds it unused. It returns ErrMissing if the layer is not
// cached. Calling Hold again for the same layer takes only microseconds.
func (u *User) Hold(ctx context.Context, chainID string) error {
	if u.cache.Check() != nil {
		return ErrMissing
	}
	name := Name(chainID)
	u.mu.Lock()
	_, err := os.Lstat(filepath.Join(u.dir, name))
	u.mu.Unlock()
	if err == nil {
		return u.cache.has(name)
	}
	return u.cache.locking(ctx, func() error {
		if err := u.cache.has(name); err != nil {
			return err
		}
		return u.addReference(name)
	})
}

// addReference records that u holds the named layer. The caller holds the cache lock.
func (u *User) addReference(name string) error {
	if err := mkdir(u.dir); err != nil {
		return err
	}
	if err := os.Symlink(u.root, filepath.Join(u.dir, rootLink)); err == nil {
		_ = os.WriteFile(filepath.Join(u.dir, parentsFile), []byte(strings.Join(parentIDs(u.root), "\n")), 0o600) // read by wasDeleted
		u.addAnchor()
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	return os.WriteFile(filepath.Join(u.dir, name), nil, 0o600)
}

// references returns the names of the layers that an image store references, given its User directory.
func references(dir string) ([]string, error) {
	all, err := names(dir)
	return without(all, []string{rootLink, anchorFile, parentsFile, missingFile}), err
}

func (u *User) addReferences(layers []string) error {
	for _, name := range layers {
		if u.cache.has(name) != nil {
			continue
		}
		if err := u.addReference(name); err != nil {
			return err
		}
	}
	return nil
}

// Sync updates the image store's layer references to match the result of inUse, and garbage collects the cache. A layer
// that loses its last reference is deleted. Callers must add a layer to inUse's result before calling Hold or Publish
// for that layer.
//
// An open image store must call Sync regularly to show that it still exists. Otherwise another process that cannot see
// the store's directory eventually assumes that the store was deleted, and drops its layer references.
func (u *User) Sync(ctx context.Context, inUse func() ([]string, error)) error {
	return u.cache.collect(ctx, false, func() (dropped []string, err error) {
		u.mu.Lock()
		defer u.mu.Unlock()
		used, err := inUse()
		if err != nil {
			return nil, err
		}
		// Fail if the image store was moved or deleted. Its layer references must stay, because running containers may
		// still use the layers.
		if id, _ := userID(u.root); id != filepath.Base(u.dir) {
			return nil, fmt.Errorf("%s was moved or deleted while in use", u.root)
		}
		held, err := references(u.dir)
		if err != nil {
			return nil, err
		}
		dropped = without(held, used)
		for _, name := range append(dropped, missingFile) {
			if err := os.Remove(filepath.Join(u.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
		if len(used) == 0 {
			err = os.RemoveAll(u.dir)
		} else {
			err = u.addReferences(without(used, held))
		}
		if err == nil {
			u.renewAnchor()
		}
		return dropped, err
	})
}

// without returns the elements of a that are not in b.
func without(a, b []string) []string {
	b = slices.Sorted(slices.Values(b))
	return slices.DeleteFunc(slices.Clone(a), func(name string) bool {
		_, found := slices.BinarySearch(b, name)
		return found
	})
}

// Leave releases all layers of a store whose containers are gone. The layers stay in the cache as unused layers.
func (u *User) Leave(ctx context.Context) error {
	return u.cache.collect(ctx, false, func() ([]string, error) { return nil, u.cache.forget(u.dir) })
}

// forget removes a User's directory and updates the last-use time of its layers. The caller holds the cache lock.
func (c *Cache) forget(dir string) error {
	held, err := references(dir)
	if err != nil {
		return err
	}
	now := time.Now()
	for _, name := range held {
		_ = os.Chtimes(c.entry(name), now, now) // the layer may be missing
	}
	return os.RemoveAll(dir)
}

// parentIDs returns the userID of each existing directory above path, the nearest first.
func parentIDs(path string) (ids []string) {
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		if id, err := userID(path); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// wasDeleted reports whether a missing store was certainly deleted, as opposed to being on an unmounted disk or in
// another mount namespace. Deletion is certain if the nearest existing ancestor of root is still the same directory
// that was recorded in parentsFile.
func wasDeleted(dir, root string) bool {
	recorded, _ := os.ReadFile(filepath.Join(dir, parentsFile))
	ids := parentIDs(root)
	return len(ids) > 0 && slices.Contains(strings.Fields(string(recorded)), ids[0])
}

// isGone reports whether an image store was deleted or has been missing for longer than missingGrace. dir is the
// store's metadata directory in the cache.
func isGone(dir string) bool {
	marker := filepath.Join(dir, missingFile)
	root, _ := os.Readlink(filepath.Join(dir, rootLink))
	switch found, err := userID(root); {
	case found == filepath.Base(dir) || isAnchored(dir):
		_ = os.Remove(marker)
		return false
	case errors.Is(err, fs.ErrNotExist) && wasDeleted(dir, root):
		return true
	}
	info, err := os.Lstat(marker)
	if err != nil {
		_ = os.WriteFile(marker, nil, 0o600) // a full disk must not stop the collection
	}
	return err == nil && time.Since(info.ModTime()) > missingGrace
}
