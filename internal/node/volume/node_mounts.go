package volume

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/config/nodespec"
	"github.com/proa-project/proa/internal/node/hostdirs"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// These lists apply to a node with a private root. They prevent accidents, and do not confine a hostile pod.
var (
	// sharedDirs are where pods meet the kernel, the node agent and the runtime.
	sharedDirs = []string{"/dev", "/proc", "/sys", hostdirs.Kubelet, "/var/log", "/etc/cdi", "/run/cdi", "/run/proa"}
	// systemDirs describe the operating system. Pods get read access to what the host has there.
	systemDirs = []string{"/bin", "/boot", "/etc", "/lib", "/lib64", "/sbin", "/usr", "/run/udev"}
	// standardDirs and temporaryDirs exist on any host, so manifests do not ask for their creation.
	standardDirs  = []string{"/etc", "/home", "/media", "/mnt", "/opt", "/root", "/run", "/srv", "/var/cache", "/var/lib", "/var/local"}
	temporaryDirs = []string{"/tmp", "/var/tmp", "/run/lock"}
)

// makePrivateRoot creates the directories of a private root, unless root is "".
func makePrivateRoot(root string) error {
	if root == "" {
		return nil
	}
	err := os.MkdirAll(root, 0o700) // the host's users must not reach a pod's setuid files
	for _, name := range slices.Concat(standardDirs, temporaryDirs) {
		dir, mode := filepath.Join(root, name), fs.FileMode(0o755)
		if slices.Contains(temporaryDirs, name) {
			mode = 0o777 | fs.ModeSticky
		}
		if _, missing := os.Lstat(dir); errors.Is(missing, fs.ErrNotExist) {
			err = errors.Join(err, os.MkdirAll(dir, 0o755), os.Chmod(dir, mode))
		}
	}
	return err
}

// locate returns where the host keeps a path of the node.
func (c *Config) locate(nodePath string) nodespec.Mount {
	m, mounted := c.Mounts.Resolve(nodePath)
	if mounted || c.PrivateRoot == "" {
		return m
	}
	path := nodespec.Canonical("/" + nodePath)
	within := func(dir string) bool { return dir != "" && strings.HasPrefix(path+"/", dir+"/") }
	switch {
	case slices.ContainsFunc(sharedDirs, within) || within(c.Root) || within(c.Storage):
	case path == "/" || slices.ContainsFunc(systemDirs, within) && fspath.Exists(path):
		m.ReadOnly = true
	default:
		m.Host = filepath.Join(c.PrivateRoot, path)
	}
	return m
}

// redirect points a hostPath or local volume at the host's files.
func (v *podVolume) redirect(c *Config) {
	var m nodespec.Mount
	switch kind := v.kind.(type) {
	case hostPath:
		m = c.locate(kind.Path)
		source := *kind.HostPathVolumeSource // the original belongs to the informer's cache
		source.Path = m.Host
		v.kind = hostPath{&source}
	case local:
		m = c.locate(kind.path)
		kind.path = m.Host
		v.kind = kind
	}
	v.protected, v.readOnly = m.ReadOnly, v.readOnly || m.ReadOnly
}
