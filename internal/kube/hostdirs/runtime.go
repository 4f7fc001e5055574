package hostdirs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/filelock"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// Well-known paths of the container runtime, relative to Runtime.Root. Deleting one of the directories would unmount it
// in the mount namespaces of other nodes too.
const (
	NetNS = "/run/netns"
	// cniNetNS is containerd's name for NetNS. Agents such as Istio's mount the directory under that name, and open the path
	// that their plugin was given.
	cniNetNS = "/var/run/netns"
	// CRI holds only CRISocket, so that a pod can mount the directory and reconnect after a restart.
	CRI       = "/run/proa-cri"
	CRISocket = "cri.sock"
	// netNSMark is a file that exists if a node has mounted NetNS onto itself. `ip netns` makes an identical mount, which must stay.
	netNSMark = "/run/proa-netns"
)

// Runtime shows the network namespaces and the socket of a node's container runtime at their well-known paths.
type Runtime struct {
	Root string // root of the host's file system; "" means "/"
	Run  string // the node's run directory
	ID   string // distinguishes the node's namespaces from others in NetNS
	// OwnRoot is set if the node has its own root filesystem, which shows Sources.
	OwnRoot bool
}

func (r Runtime) namespaces() bindMount {
	return bindMount{filepath.Join(r.Run, "public", "netns"), filepath.Join(r.Root, NetNS)}
}

func (r Runtime) socket() bindMount {
	return bindMount{filepath.Join(r.Run, "public", "cri"), filepath.Join(r.Root, CRI)}
}

// Socket returns where the runtime must listen in order to be reachable in CRI.
func (r Runtime) Socket() string { return filepath.Join(r.socket().source, CRISocket) }

// Sources creates the directories that belong at NetNS and CRI in a node's own root filesystem.
func (r Runtime) Sources() (netNS, cri string, err error) {
	netNS, cri = r.namespaces().source, r.socket().source
	if r.OwnRoot {
		err = mountSmall(netNS)
	}
	return netNS, cri, errors.Join(err, makeShared(netNS, 0o755), os.MkdirAll(cri, 0o755))
}

// Cover replaces NetNS with a directory of the node. It is for a node with a dedicated mount namespace, whose mounts the
// host would see as empty files.
func (r Runtime) Cover() error { return r.namespaces().mount() }

// ProvideSocket mounts the directory of Socket at CRI, until Remove or a reboot. It is idempotent.
func (r Runtime) ProvideSocket() error {
	// An isolated node covers the host's mount.
	if err := r.socket().checkNoMounts(); err != nil && !errors.Is(err, ErrTaken) {
		return err
	}
	return r.socket().mount()
}

// CheckSocket returns an error unless CRI has the socket at which the runtime listens.
func (r Runtime) CheckSocket() error {
	path := filepath.Join(r.socket().target, CRISocket)
	if !fspath.Same(path, r.Socket()) {
		return fmt.Errorf("%s is missing, or is not this node's", path)
	}
	return nil
}

// CheckNamespaces returns an error if Publish cannot return the paths that containerd would.
func (r Runtime) CheckNamespaces() error {
	if !fspath.Same(filepath.Join(r.Root, cniNetNS), r.namespaces().target) {
		return fmt.Errorf("%s does not lead to %s", cniNetNS, NetNS)
	}
	return nil
}

// Prepare must precede Publish. It deletes the node's files in NetNS that have outlived their mounts, as they do when a
// container restarts.
func (r Runtime) Prepare() error {
	if err := r.shareNamespaces(); err != nil {
		return err
	}

	var errs []error
	for _, path := range r.published() {
		var stat unix.Statfs_t
		if unix.Statfs(path, &stat) == nil && stat.Type != unix.NSFS_MAGIC {
			errs = append(errs, fspath.RemoveIfExists(path))
		}
	}
	return errors.Join(errs...)
}

// shareNamespaces is makeShared for NetNS, which belongs to no single node. RemoveMountPoints undoes it.
func (r Runtime) shareNamespaces() error {
	unlock, err := filelock.Dir(filepath.Dir(r.Run)) // nodes that start together would each add a mount
	if err != nil {
		return err
	}
	defer unlock()

	dir := r.namespaces().target
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if needed, err := needsSelfBind(dir); !needed {
		return err
	}
	if err := os.WriteFile(filepath.Join(r.Root, netNSMark), nil, 0o600); err != nil {
		return err
	}
	return selfBind(dir)
}

func (r Runtime) name(sandboxID string) string { return "proa-" + r.ID + "-" + sandboxID }

func (r Runtime) published() []string {
	paths, _ := filepath.Glob(filepath.Join(r.namespaces().target, r.name("*"))) // the pattern is valid
	return paths
}

// pins returns the paths of a sandbox's namespace. After Cover, they are the same file.
func (r Runtime) pins(sandboxID string) []string {
	dirs := r.namespaces()
	return []string{filepath.Join(dirs.target, r.name(sandboxID)), filepath.Join(dirs.source, r.name(sandboxID))}
}

// Publish mounts a sandbox's network namespace in NetNS, and returns its path for CNI plugins. It is idempotent.
func (r Runtime) Publish(sandboxID, namespace string) (string, error) {
	source, err := beneath.PinTrusted(namespace)
	if err != nil {
		return "", err
	}
	defer source.Close()

	paths := r.pins(sandboxID)
	if !r.OwnRoot {
		paths = paths[:1]
	}
	for _, path := range paths {
		if err := pin(source, path); err != nil {
			return "", fmt.Errorf("mount the network namespace at %s: %w", path, err)
		}
	}

	if r.CheckNamespaces() == nil {
		return filepath.Join(r.Root, cniNetNS, r.name(sandboxID)), nil
	}
	return paths[0], nil
}

// pin refuses a symlink at path, whose directory pods may write to.
func pin(namespace *beneath.Handle, path string) error {
	if err := unix.Mknod(path, unix.S_IFREG|0o444, 0); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	info, err := os.Lstat(path)
	if err != nil || os.SameFile(info, namespace.Info()) {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}
	return namespace.Bind(path, beneath.BindOptions{Private: true})
}

// Withdraw undoes Publish, if it was called.
func (r Runtime) Withdraw(sandboxID string) error { return unpin(r.pins(sandboxID)) }

func unpin(paths []string) error {
	var errs []error
	for _, path := range paths {
		dir, err := filepath.EvalSymlinks(filepath.Dir(path))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			path = filepath.Join(dir, filepath.Base(path))
			_ = beneath.Unmount(path, unix.MNT_DETACH) // if a mount remains, the removal fails
			err = fspath.RemoveIfExists(path)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Remove withdraws all namespaces of the node from the host, and undoes ProvideSocket.
func (r Runtime) Remove() error {
	// In a rootless cluster, the source has a twin in the data directory. Only while it is shared do unmounts reach the twin,
	// which is busy otherwise. Whatever else pods have left there disappears with its file system.
	sources, _ := filepath.Glob(filepath.Join(r.namespaces().source, r.name("*"))) // the pattern is valid
	err := unpin(r.published())
	_ = unpin(sources)
	if socket := r.socket(); socket.mounted() {
		target, resolveErr := filepath.EvalSymlinks(socket.target)
		err = errors.Join(err, resolveErr, beneath.Unmount(target, unix.MNT_DETACH))
	}
	return err
}

// RemoveMountPoints undoes the mount that any node's Prepare has made, and deletes CRI and NetNS, unless other software
// uses them. It must be called only when no cluster is running.
func (r Runtime) RemoveMountPoints() {
	netNS, mark := r.namespaces().target, filepath.Join(r.Root, netNSMark)
	unmounted := fspath.Exists(mark) && undoShared(netNS, 0) == nil && os.Remove(mark) == nil
	hadPaths := unix.Rmdir(r.socket().target) == nil
	if unmounted || hadPaths {
		_ = unix.Rmdir(netNS)
	}
}
