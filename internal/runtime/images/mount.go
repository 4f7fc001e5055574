package images

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/moby/sys/userns"
	"golang.org/x/sys/unix"
)

// mounts returns the mounts of a container's writable root file system.
func (s *Store) mounts(key string, dirs []string, opts RootFSOptions) []mount.Mount {
	dir := s.containerDir(key)
	upper := filepath.Join(dir, "fs")
	if len(dirs) == 0 {
		// overlayfs needs a lower layer, so use a bind mount for an image without layers. The directory's owner is
		// already ID-mapped.
		return []mount.Mount{{Type: "bind", Source: upper, Options: []string{"rw", "rbind"}}}
	}
	options := append(mappingOptions(opts), "workdir="+filepath.Join(dir, "work"), "upperdir="+upper, "lowerdir="+strings.Join(dirs, ":"))
	options = append(options, overlayOptions()...)
	if volatileSupported() {
		options = append(options, "volatile")
	}
	return []mount.Mount{{Type: "overlay", Source: "overlay", Options: options}}
}

// mappingOptions returns the options that make containerd's mount package create an idmapped mount.
func mappingOptions(opts RootFSOptions) []string {
	if len(opts.UIDMappings) == 0 || len(opts.GIDMappings) == 0 {
		return nil
	}
	return []string{"uidmap=" + formatMappings(opts.UIDMappings), "gidmap=" + formatMappings(opts.GIDMappings)}
}

func formatMappings(mappings []IDMapping) string {
	out := make([]string, 0, len(mappings))
	for _, m := range mappings {
		out = append(out, fmt.Sprintf("%d:%d:%d", m.ContainerID, m.HostID, m.Length))
	}
	return strings.Join(out, ",")
}

// overlayOptions returns the overlayfs mount options for this host. It sets index=off, because the inode index ties an
// upper directory to its lower layers and would reject layers shared by several containers. In a user namespace, it adds
// userxattr, because the trusted.* xattrs that mark opaque directories cannot be set there.
var overlayOptions = sync.OnceValue(func() (options []string) {
	if _, err := os.Stat("/sys/module/overlay/parameters/index"); err == nil {
		options = append(options, "index=off")
	}
	if userns.RunningInUserNS() {
		options = append(options, "userxattr")
	}
	return options
})

// volatileSupported reports whether overlayfs supports the volatile option (Linux 5.10 and later). Unmounting a
// volatile mount does not flush the file system. That is safe: after a host crash, containers are recreated with new
// writable layers.
var volatileSupported = sync.OnceValue(func() bool {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return false
	}
	var major, minor int
	if _, err := fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.%d", &major, &minor); err != nil {
		return false
	}
	return major > 5 || major == 5 && minor >= 10
})
