package layercache

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// Env is the environment variable that selects the host's cache: a directory, or Off.
	Env = "PROA_IMAGE_CACHE"
	// Off gives a store a private cache.
	Off = "off"

	systemDir = "/var/cache/proa/images"

	// formatDir is the cache within the directory that the user selects, whose mode and other files are left alone.
	formatDir = "v1"
)

// Setting selects the cache of a store. With the zero value a new store shares nothing.
type Setting struct {
	Selected string // a directory, Off or ""
	Default  string // a directory or ""
}

// FromEnvironment returns the setting of this process. A rootless user has a separate default.
func FromEnvironment(rootless bool) Setting {
	s := Setting{Selected: os.Getenv(Env), Default: systemDir}
	if rootless {
		s.Default = ""
		if dir, err := os.UserCacheDir(); err == nil {
			s.Default = filepath.Join(dir, "proa", "images")
		}
	}
	return s
}

// Host returns the shared cache that the setting selects.
func (s Setting) Host() (*Cache, error) {
	dir := s.Selected
	if dir == "" {
		dir = s.Default
	}
	switch {
	case dir == "" || dir == Off:
		return nil, fmt.Errorf("the image cache is off: set %s to a directory", Env)
	case !filepath.IsAbs(dir) || strings.ContainsAny(dir, ",:\\"): // which overlayfs cannot mount from
		return nil, fmt.Errorf("%s: %q is neither %q nor an absolute path without commas, colons and backslashes", Env, dir, Off)
	}
	return Shared(filepath.Join(dir, formatDir)), nil
}

// Choose returns the shared cache for the store in the directory root, or nil for a private one. current is the shared
// cache that has the store's layers, or nil.
//
// Without a selection a store stays with a cache that was selected before. The default is used only if the node's
// accounting of disk space stays true: for a store on the same file system, or in memory.
func (s Setting) Choose(root string, current *Cache) (*Cache, error) {
	if s.Selected == Off {
		return nil, nil
	}
	c, err := s.Host()
	if s.Selected != "" {
		if err == nil {
			err = c.prepare()
		}
		return c, err
	}
	if current != nil && (c == nil || current.dir != c.dir) && current.Check() == nil {
		return current, nil
	}
	if err != nil || c.prepare() != nil || !InMemory(root) && !sameFileSystem(root, c.dir) {
		return nil, nil //nolint:nilerr // the default is optional
	}
	return c, nil
}

// prepare creates the cache, and checks that layers can be unpacked in it.
func (c *Cache) prepare() error {
	err := c.Create()
	if err == nil {
		err = unix.Access(c.tmpDir(), unix.W_OK)
	}
	if err == nil && fileSystemType(c.dir) == unix.OVERLAYFS_SUPER_MAGIC {
		err = errors.New("layers cannot be stored on overlayfs")
	}
	if err != nil {
		return fmt.Errorf("image cache %s (%s): %w", filepath.Dir(c.dir), Env, err)
	}
	return nil
}

// InMemory reports whether a directory is on tmpfs.
func InMemory(dir string) bool { return fileSystemType(dir) == unix.TMPFS_MAGIC }

func fileSystemType(dir string) int64 {
	var st unix.Statfs_t
	_ = unix.Statfs(dir, &st) // 0 is no type
	return int64(st.Type)     //nolint:unconvert // its type depends on the architecture
}

func sameFileSystem(a, b string) bool {
	var sa, sb unix.Stat_t
	return unix.Stat(a, &sa) == nil && unix.Stat(b, &sb) == nil && sa.Dev == sb.Dev
}
