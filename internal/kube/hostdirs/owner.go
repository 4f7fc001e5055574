package hostdirs

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// ErrTaken is returned if a kubelet or another cluster uses one of the well-known paths.
var ErrTaken = errors.New("the kubelet's paths are in use")

var (
	// kubeletSockets are relative to Kubelet. A kubelet listens on the first one whatever its --root-dir.
	kubeletSockets = []string{"device-plugins/kubelet.sock", "pod-resources/kubelet.sock"}
	// kubeletServices has name patterns of the services that run a kubelet, each with a file that must exist too, if any.
	// `kubeadm reset` deletes those files, but leaves the service enabled.
	kubeletServices = [][2]string{
		{"kubelet", Kubelet + "/config.yaml"}, {"kubelet", Kubelet + "/pki"}, {"kubelet", Kubelet + "/cpu_manager_state"},
		{"k3s"}, {"k3s-*"}, {"rke2-server"}, {"rke2-agent"}, {"k0sworker"},
		{"k0scontroller", "/var/lib/k0s/kubelet"}, {"snap.microk8s.daemon-kubelite"},
	}
	// enabledServices are the links with which systemd and OpenRC start a service at boot.
	enabledServices = []string{"/etc/systemd/system/multi-user.target.wants/%s.service", "/etc/runlevels/default/%s"}
)

// Taken reports whether Provide would return ErrTaken.
func (d Dirs) Taken() bool { return errors.Is(d.checkFree(), ErrTaken) }

// HasKubeadmNode reports whether kubeadm has set up a node that has not been reset. /etc/kubernetes/manifests then has
// that node's control plane, whether or not its kubelet runs.
func (d Dirs) HasKubeadmNode() bool {
	return slices.ContainsFunc([]string{Kubelet + "/config.yaml", "/etc/kubernetes/kubelet.conf"}, func(file string) bool {
		return fspath.Exists(filepath.Join(d.Root, file))
	})
}

// checkFree returns ErrTaken if other software uses a path that is not mounted yet. Files alone do not count: they are
// the leftovers of an uninstalled kubelet, which the mounts hide until they are removed.
func (d Dirs) checkFree() error {
	for _, m := range d.missing() {
		if err := m.checkNoMounts(); err != nil {
			return err
		}
	}
	if !d.hasLeftovers() {
		return nil
	}

	for _, socket := range kubeletSockets {
		path := filepath.Join(d.Root, Kubelet, socket)
		if conn, err := net.DialTimeout("unix", path, time.Second); err == nil {
			return errors.Join(fmt.Errorf("%w: a kubelet listens on %s", ErrTaken, path), conn.Close())
		}
	}
	// At boot, this node may start first. The kubelet would then delete its pods' volumes as orphans.
	if service := d.enabledKubelet(); service != "" {
		return fmt.Errorf("%w: the service %s is enabled, and has files in %s or %s", ErrTaken, service, Kubelet, PodLogs)
	}
	return nil
}

func (d Dirs) enabledKubelet() string {
	for _, service := range kubeletServices {
		name, needed := service[0], service[1]
		for _, link := range enabledServices {
			found, _ := filepath.Glob(filepath.Join(d.Root, fmt.Sprintf(link, name))) // the pattern is valid
			if len(found) > 0 && fspath.Exists(filepath.Join(d.Root, "/", needed)) {
				return strings.TrimSuffix(filepath.Base(found[0]), ".service")
			}
		}
	}
	return ""
}

// hasLeftovers reports whether Provide would hide files.
func (d Dirs) hasLeftovers() bool {
	return slices.ContainsFunc(d.missing(), bindMount.hidesFiles)
}

func (m bindMount) hidesFiles() bool {
	entries, _ := os.ReadDir(m.target) // it usually does not exist
	return len(entries) > 0
}

// checkNoMounts returns ErrTaken if something is mounted at or below the target, such as another cluster's directory or
// a volume of a stopped kubelet's pod. It unmounts a deleted directory, which a removed cluster has left.
func (m bindMount) checkNoMounts() error {
	target, err := filepath.EvalSymlinks(m.target)
	if err != nil {
		return fspath.IgnoreNotExist(err)
	}

	found, err := mountinfo.GetMounts(mountinfo.PrefixFilter(target))
	if err != nil {
		return err
	}
	i := slices.IndexFunc(found, isVisible)
	if i < 0 {
		return nil
	}

	if first := found[i]; !showsDeleted(first, target) {
		return fmt.Errorf("%w: %s is mounted by other software", ErrTaken, first.Mountpoint)
	}
	if err := beneath.Unmount(target, unix.MNT_DETACH); err != nil {
		return fmt.Errorf("unmount %s: %w", target, err)
	}
	return nil
}

// isVisible reports whether a mount is not hidden by one above it, as the host's are in a mount namespace with its own /var.
func isVisible(m *mountinfo.Info) bool {
	mounted, err := mountinfo.Mounted(m.Mountpoint)
	return mounted || (err != nil && !errors.Is(err, fs.ErrNotExist))
}
