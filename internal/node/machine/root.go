package machine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/moby/sys/userns"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/kube/hostdirs"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/whiteout"
)

var (
	// programDirs are symlinks into /usr on most hosts.
	programDirs = []string{"/bin", "/sbin", "/lib", "/lib64"}
	// systemDirs hold the host's programs, which serve as the node's image.
	systemDirs = []string{"/usr", "/etc/alternatives", "/etc/ld.so.conf.d"}
)

func (m *Machine) root() tree  { return tree(Root(m.Layout)) }
func (m *Machine) files() tree { return tree(m.Layout.HostPaths()) }

// assemble mounts the root filesystem, after discarding what an interrupted call has mounted.
func (m *Machine) assemble() error {
	if err := Unmount(m.Layout); err != nil {
		return err
	}
	for _, step := range []func() error{m.makeFiles, m.mountFiles, m.mountSystem, m.mountKernel, m.mountKubeletDirs} {
		if err := step(); err != nil {
			return err
		}
	}
	if err := m.root().propagate("/", unix.MS_REC|unix.MS_SHARED); err != nil {
		return err
	}
	return atomicfile.WriteJSON(m.mountsRecord(), nil)
}

func (m *Machine) mountFiles() error {
	run, state := tree(m.Layout.Run), filepath.Base(stateDir(m.Layout))
	if err := run.mount("tmpfs", state, "mode=700"); err != nil {
		return err
	}
	// This keeps the node's mounts from propagating to other namespaces, and out of a mount of the host's / or /run.
	if err := run.propagate(state, unix.MS_UNBINDABLE); err != nil {
		return err
	}
	if err := m.root().makeMountPoints(); err != nil {
		return err
	}
	return m.root().bind(m.Layout.HostPaths(), "/", beneath.BindOptions{})
}

// mountSystem shows the host's system directories behind the node's files. Where overlayfs is unavailable, the node
// goes without: a read-only bind mount would become writable in a pod's volume.
func (m *Machine) mountSystem() error {
	work := filepath.Join(m.Layout.Node(), "overlay")
	if err := beneath.Remove(work); err != nil {
		return err
	}
	if err := m.hide("/usr/local"); err != nil {
		m.Log.Warn("The node may see private files in the host's system directories", "err", err)
	}

	for i, dir := range slices.Concat(systemDirs, certificateDirs, programDirs) {
		if _, err := os.Readlink(filepath.Join(m.Layout.HostPaths(), dir)); err == nil || !fspath.Exists(dir) {
			continue
		}
		if err := m.overlay(dir, filepath.Join(work, strconv.Itoa(i))); err != nil {
			m.Log.Warn("The node lacks a system directory of the host", "path", dir, "err", err)
		}
	}
	// Volumes are common in /usr/local, and some programs cannot use overlayfs.
	return m.files().atDir("/usr/local", func(own string) error { return m.root().bind(own, "/usr/local", beneath.BindOptions{}) })
}

// hide makes a later overlay omit the host's files in a directory. Covering them with a mount would not do, because a
// subPath has no submounts.
func (m *Machine) hide(dir string) error {
	return m.files().atDir(dir, func(own string) error { return unix.Setxattr(own, whiteout.OpaqueXattr(), []byte("y"), 0) })
}

func (m *Machine) overlay(dir, workDir string) error {
	if err := os.MkdirAll(workDir, 0o700); err != nil {
		return err
	}
	work, err := os.Open(workDir) // its name may contain a comma
	if err != nil {
		return err
	}
	defer work.Close()

	lower := dir
	if slices.Contains(certificateDirs, dir) {
		if err := copyPublic(dir, workDir+".lower"); err != nil {
			return err
		}
		copied, err := os.Open(workDir + ".lower")
		if err != nil {
			return err
		}
		defer copied.Close()
		lower = fdPath(copied)
	}

	return m.files().atDir(dir, func(upper string) error {
		// An index would forbid changes to the host's side.
		options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s,index=off", lower, upper, fdPath(work))
		// "volatile" saves a flush of the whole disk at unmount, but ignores fsync, which volumes in /usr/share rely on.
		if filepath.Dir(dir) != "/" {
			options += ",volatile"
		}
		if userns.RunningInUserNS() {
			options += ",userxattr"
		}
		return m.root().mount("overlay", dir, options)
	})
}

// mountKernel mounts the host's devices, without its terminals, shared memory and sockets to a hypervisor. The init
// process mounts /proc.
func (m *Machine) mountKernel() error {
	root, readOnly := m.root(), beneath.BindOptions{ReadOnly: true} // devices stay usable, but cannot be deleted
	if err := errors.Join(root.bind("/sys", "/sys", beneath.BindOptions{}), root.bind("/dev", "/dev", readOnly)); err != nil {
		return err
	}

	err := root.mount("devpts", "/dev/pts", "newinstance,ptmxmode=0666,mode=0620")
	for _, dir := range []string{"/dev/shm", "/dev/mqueue", "/dev/lxd", "/dev/incus"} {
		if fspath.Exists(dir) {
			err = errors.Join(err, root.mount("tmpfs", dir, "mode=1777"))
		}
	}
	if fspath.Exists(udevData) {
		if err := m.overlay(udevData, filepath.Join(m.Layout.Node(), "overlay", "udev")); err != nil {
			m.Log.Warn("The node lacks the host's udev database", "err", err)
		}
	}
	return err
}

// udevData describes the host's devices to storage drivers.
const udevData = "/run/udev/data"

func (m *Machine) mountKubeletDirs() error {
	if err := m.Kubelet.Share(); err != nil {
		return err
	}
	for target, source := range m.Kubelet.Sources() {
		if err := os.MkdirAll(source, 0o755); err != nil {
			return err
		}
		holdsVolumes := source == m.Kubelet.Pods || source == m.Kubelet.Plugins
		if err := m.root().bind(source, target, beneath.BindOptions{Bidirectional: holdsVolumes}); err != nil {
			return err
		}
	}
	return nil
}

// mountRuntimeDirs mounts the runtime's directories, unless they are mounted, and returns the errors by target.
func (m *Machine) mountRuntimeDirs() map[string]error {
	if m.Runtime == nil {
		return nil
	}
	netNS, cri, err := m.Runtime.Sources()
	if err != nil {
		return map[string]error{hostdirs.NetNS: err, hostdirs.CRI: err}
	}

	failed := map[string]error{}
	for target, source := range map[string]string{hostdirs.NetNS: netNS, hostdirs.CRI: cri} {
		if m.mountID(target) != m.mountID("/") {
			continue // it is mounted already, or covered by one of Mounts
		}
		if err := m.root().bind(source, target, beneath.BindOptions{ReadOnly: source == cri}); err != nil {
			failed[target] = err
		}
	}
	return failed
}
