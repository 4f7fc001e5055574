package launch

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/runc/libcontainer/configs"
	"github.com/opencontainers/selinux/go-selinux"
	"golang.org/x/sys/unix"
)

// ErrUnsupported means that this package does not support the configuration. The caller should use libcontainer
// instead.
var ErrUnsupported = errors.New("left to libcontainer")

func unsupported(what string) error { return fmt.Errorf("%s: %w", what, ErrUnsupported) }

// supported returns an error unless this package implements everything in the configuration. Separate functions check
// namespaces and mounts.
func (c *Container) supported() error {
	// Clear the supported fields in a copy of the config. Any field that is still set is unsupported. This also catches
	// fields that future libcontainer versions add.
	rest := *c.Config
	rest.Rootfs, rest.RootPropagation, rest.Readonlyfs = "", 0, false
	rest.Mounts, rest.Devices, rest.MaskPaths, rest.ReadonlyPaths = nil, nil, nil, nil
	rest.Namespaces, rest.Cgroups, rest.OomScoreAdj, rest.Seccomp = nil, nil, nil, nil
	rest.Capabilities, rest.NoNewPrivileges, rest.AppArmorProfile, rest.Rlimits = nil, false, "", nil
	rest.Version, rest.Labels = "", nil
	if len(rest.Hooks) == 0 {
		rest.Hooks = nil
	}
	if !reflect.ValueOf(rest).IsZero() {
		return unsupported("unusual configuration")
	}
	if process := c.Process; process.ConsoleSocket != nil || process.Label != "" || process.Scheduler != nil || process.IOPriority != nil || process.CPUAffinity != nil {
		return unsupported("terminal or scheduling")
	}
	if strings.Contains(strings.Join(c.Process.Args, "")+c.Process.Cwd+c.Process.AppArmorProfile+c.Config.AppArmorProfile, "\x00") {
		return unsupported("NUL byte") // NUL would truncate a C string
	}
	if selinux.GetEnabled() {
		return unsupported("SELinux")
	}
	if s := c.Config.Seccomp; s != nil {
		if len(c.Filter) == 0 {
			return unsupported("seccomp profile without a compiled program")
		}
		if s.ListenerPath != "" {
			return unsupported("seccomp listener")
		}
		for _, f := range s.Flags {
			if filterFlags[f] == 0 {
				return unsupported("seccomp flag " + string(f))
			}
		}
	}
	return nil
}

func supportedNamespaces(all configs.Namespaces) error {
	if !all.IsPrivate(configs.NEWNS) {
		return unsupported("no mount namespace")
	}
	for _, ns := range all {
		switch ns.Type {
		case configs.NEWNS, configs.NEWPID:
		case configs.NEWCGROUP:
			if ns.Path != "" || !cgroups.IsCgroup2UnifiedMode() {
				return unsupported("cgroup namespace of another process, or with cgroup v1")
			}
		case configs.NEWNET, configs.NEWIPC, configs.NEWUTS:
			if ns.Path == "" {
				return unsupported("new " + string(ns.Type))
			}
		default:
			return unsupported(string(ns.Type))
		}
	}
	return nil
}

// supportedPropagation accepts only the default and rslave propagation for the container's root. Propagating mounts to
// the host is unsupported, because the container's mount namespace is not a copy of the host's.
func supportedPropagation(root int) error {
	if root != 0 && root != unix.MS_SLAVE|unix.MS_REC {
		return unsupported("propagation of mounts to the host")
	}
	return nil
}

func supportedMounts(all []*configs.Mount) error {
	// Require /proc to be the first mount. mayMount rejects mounts into /proc, but only once /proc is mounted.
	if len(all) == 0 || all[0].Device != "proc" || !slices.ContainsFunc(all, isDev) {
		return unsupported("no /proc as the first mount, or no /dev")
	}
	for i, m := range all {
		at := filepath.Clean("/" + m.Destination)
		switch {
		case m.Flags&^knownFlags != 0 || m.Extensions != 0 || m.IDMapping != nil:
			return unsupported("options of the mount at " + at)
		case at == "/" || strings.HasPrefix(at, "/proc/") || isDev(m) && m.Device != "tmpfs":
			return unsupported("mount at " + at)
		case m.Device == "proc":
			if at != "/proc" || m.Data != "" || i > 0 {
				return unsupported("unusual /proc")
			}
		case m.Device == "tmpfs" && !strings.Contains(m.Data, "mode="):
			return unsupported("tmpfs without an explicit mode")
		case !slices.Contains([]string{"bind", "tmpfs", "devpts", "mqueue", "sysfs", "cgroup"}, m.Device):
			return unsupported("file system " + m.Device)
		}
	}
	return nil
}

// knownFlags are the mount(2) flags that this package supports.
const knownFlags = unix.MS_BIND | unix.MS_REC | unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC | unix.MS_NOSYMFOLLOW | atimeFlags

const atimeFlags = unix.MS_NOATIME | unix.MS_NODIRATIME | unix.MS_RELATIME | unix.MS_STRICTATIME

// attributes converts flags of mount(2) to those of fsmount(2) and mount_setattr(2).
func attributes(flags int) (set uint64) {
	for _, each := range []struct {
		flag int
		set  uint64
	}{
		{unix.MS_RDONLY, unix.MOUNT_ATTR_RDONLY}, {unix.MS_NOSUID, unix.MOUNT_ATTR_NOSUID}, {unix.MS_NODEV, unix.MOUNT_ATTR_NODEV},
		{unix.MS_NOEXEC, unix.MOUNT_ATTR_NOEXEC}, {unix.MS_NOSYMFOLLOW, unix.MOUNT_ATTR_NOSYMFOLLOW},
		{unix.MS_NOATIME, unix.MOUNT_ATTR_NOATIME}, {unix.MS_STRICTATIME, unix.MOUNT_ATTR_STRICTATIME}, {unix.MS_NODIRATIME, unix.MOUNT_ATTR_NODIRATIME},
	} {
		if flags&each.flag != 0 {
			set |= each.set
		}
	}
	return set
}
