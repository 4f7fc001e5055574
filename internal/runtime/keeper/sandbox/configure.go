package sandbox

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/osthread"
)

// Configure enters a sandbox's namespaces to bring up the loopback interface and set the hostname, sysctls and the owner of
// /dev/mqueue. pid is the sandbox's pause process.
func Configure(pid int, ns Namespaces, hostname string, sysctls map[string]string) error {
	paths := make([]string, 0, len(sysctls))
	for name := range sysctls {
		path, err := sysctlPath(ns, name)
		if err != nil {
			return err
		}
		paths = append(paths, path, sysctls[name])
	}
	return inNamespaces(pid, ns, func() error {
		if ns.Net {
			if err := loopbackUp(); err != nil {
				return fmt.Errorf("loopback up: %w", err)
			}
		}
		if ns.UTS && hostname != "" {
			if err := unix.Sethostname([]byte(hostname)); err != nil {
				return fmt.Errorf("set hostname: %w", err)
			}
		}
		if root, _, mapped := ns.Root(); mapped && ns.IPC {
			if err := chownMqueue(root); err != nil {
				return fmt.Errorf("chown /dev/mqueue: %w", err)
			}
		}
		for i := 0; i < len(paths); i += 2 {
			if err := ns.setSysctl(paths[i], paths[i+1]); err != nil {
				return fmt.Errorf("set sysctl: %w", err)
			}
		}
		return nil
	})
}

// inNamespaces runs f on a thread in the namespaces of a process. The thread exits afterwards, because no other
// goroutine may run in these namespaces.
func inNamespaces(pid int, ns Namespaces, f func() error) error {
	return osthread.Do(func() error {
		for _, each := range []struct {
			own  bool
			name string
			flag int
		}{{ns.Net, "net", unix.CLONE_NEWNET}, {ns.IPC, "ipc", unix.CLONE_NEWIPC}, {ns.UTS, "uts", unix.CLONE_NEWUTS}} {
			if !each.own {
				continue
			}
			if err := join(fmt.Sprintf("/proc/%d/ns/%s", pid, each.name), each.flag); err != nil {
				return err
			}
		}
		return f()
	})
}

func join(path string, flag int) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open namespace %s: %w", path, err)
	}
	defer unix.Close(fd)
	if err := unix.Setns(fd, flag); err != nil {
		return fmt.Errorf("join namespace %s: %w", path, err)
	}
	return nil
}

// chownMqueue changes the owner of the mqueue file system in the calling thread's IPC namespace. By default it belongs
// to the user who created the namespace, whose UID is not mapped into the pod's user namespace.
func chownMqueue(uid int) error {
	config, err := unix.Fsopen("mqueue", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return err
	}
	defer unix.Close(config)
	if err := unix.FsconfigCreate(config); err != nil {
		return err
	}
	mount, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(mount)
	return unix.Fchownat(mount, "", uid, -1, unix.AT_EMPTY_PATH)
}

func loopbackUp() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP | unix.IFF_RUNNING | unix.IFF_LOOPBACK)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, request)
}

// sysctlPath returns the /proc/sys path of a sysctl. It rejects sysctls outside the sandbox's own namespaces, because a pod
// must not change host settings.
func sysctlPath(ns Namespaces, name string) (string, error) {
	// Names may use dots or slashes as separators. In the dotted form, a slash means a literal dot:
	// "net.ipv4.conf.eth0/1.forwarding" refers to interface eth0.1.
	path := name
	if i := strings.IndexAny(name, "./"); i >= 0 && name[i] == '.' {
		path = strings.NewReplacer(".", "/", "/", ".").Replace(name)
	}
	allowed := ns.Net && strings.HasPrefix(path, "net/") ||
		ns.IPC && (strings.HasPrefix(path, "kernel/shm") || strings.HasPrefix(path, "kernel/msg") ||
			path == "kernel/sem" || strings.HasPrefix(path, "fs/mqueue/")) ||
		ns.UTS && (path == "kernel/domainname" || path == "kernel/hostname")
	if !allowed || filepath.Clean(path) != path {
		return "", fmt.Errorf("sysctl %q is not in a separate kernel namespace", name)
	}
	return "/proc/sys/" + path, nil
}

// setSysctl writes a sysctl for the sandbox. A multithreaded process cannot join the sandbox's user namespace, so
// setSysctl translates GIDs and switches the thread's effective UID where needed. The calling thread must not be reused
// afterwards.
func (ns Namespaces) setSysctl(path, value string) error {
	if path == "/proc/sys/net/ipv4/ping_group_range" {
		value = ns.hostGroupRange(value)
	}
	err := writeSysctl(path, value)
	root, _, mapped := ns.Root()
	if !mapped || !errors.Is(err, unix.EACCES) {
		return err
	}
	// Newer kernels let only the root of the owning user namespace write the sysctls of an IPC namespace.
	own := os.Geteuid()
	if err := setThreadEUID(root); err != nil {
		return err
	}
	return errors.Join(writeSysctl(path, value), setThreadEUID(own))
}

// setThreadEUID changes the effective user of the calling thread. unix.Setresuid would change that of all threads.
func setThreadEUID(uid int) error {
	const unchanged = math.MaxUint32
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, uintptr(uid), unchanged); errno != 0 {
		return fmt.Errorf("setresuid %d: %w", uid, errno)
	}
	return nil
}

// hostGroupRange translates a ping_group_range value ("FIRST LAST") from the sandbox's GIDs to host GIDs, clamped to
// the mapped range. A value that cannot be translated is returned unchanged.
func (ns Namespaces) hostGroupRange(value string) string {
	var first, last int64
	if _, err := fmt.Sscan(value, &first, &last); err != nil || first < 0 || len(ns.GIDMappings) != 1 {
		return value
	}
	m := ns.GIDMappings[0]
	offset := int64(m.HostID) - int64(m.ContainerID)
	first = max(first, int64(m.ContainerID)) + offset
	last = min(min(last, int64(m.ContainerID)+int64(m.Size)-1)+offset, math.MaxInt32) // the kernel's limit
	if first > last || first < 0 {
		return "1 0" // an empty range
	}
	return fmt.Sprintf("%d %d", first, last)
}

// writeSysctl writes to an existing file; os.WriteFile would create a missing one.
func writeSysctl(path, value string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(value)
	return err
}
