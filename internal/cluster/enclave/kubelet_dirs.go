package enclave

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/node/hostdirs"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// coverKubeletDirs hides the host's /var/lib/kubelet and pod logs in the calling thread's mount namespace, so that the
// DaemonSets of a node in the enclave use that node's directories instead. It does nothing unless all the directories
// exist on the host, because creating them as mount points would leave directories behind on the host.
func (e *Enclave) coverKubeletDirs() error {
	entries, err := os.ReadDir(hostdirs.Kubelet)
	if err != nil || !fspath.Exists(hostdirs.PodLogs) || !fspath.Exists(hostdirs.ContainerLogs) {
		return nil
	}
	for _, entry := range entries { // unmount first, since hidden mounts would stay in the mount table
		_ = unix.Unmount(filepath.Join(hostdirs.Kubelet, entry.Name()), unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // fails for entries that are not mount points
	}
	if err := unix.Mount("tmpfs", hostdirs.Kubelet, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755"); err != nil {
		return fmt.Errorf("mount %s: %w", hostdirs.Kubelet, err)
	}
	for target, source := range map[string]string{hostdirs.PodLogs: e.layout.PodLogs(), hostdirs.ContainerLogs: e.layout.ContainerLogs()} {
		if err := os.MkdirAll(source, 0o755); err != nil {
			return err
		}
		if err := unix.Mount(source, target, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount %s: %w", target, err)
		}
	}
	return nil
}

// OwnsKubeletDirs reports whether the calling process has private kubelet directories, so that its node can mount over
// them without affecting the host.
func (e *Enclave) OwnsKubeletDirs() bool {
	return e.Inside() && sameFile(hostdirs.PodLogs, e.layout.PodLogs())
}
