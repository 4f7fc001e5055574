package cgroup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// favorDynmods is the cgroup v2 mount option that makes moving processes between cgroups faster.
const favorDynmods = "favordynmods"

// mountFlags are the options of a cgroup v2 mount (cgroups(7)).
var mountFlags = []string{
	favorDynmods, "nsdelegate", "memory_localevents", "memory_recursiveprot", "memory_hugetlb_accounting", "pids_localevents",
}

// AvoidDelays makes the kernel move processes between cgroups without delay. Since Linux 6.0, the first move after an
// idle period waits about 10 ms for an RCU grace period, in every hierarchy, which doubles a pod's startup time. Earlier
// kernels never waited. The favordynmods option removes the wait host-wide until reboot. Without cgroup v2, AvoidDelays
// does nothing.
func AvoidDelays() error {
	mounts, err := mountinfo.GetMounts(nil)
	if err != nil {
		return err
	}
	flags, err := flagsWithoutDelays(mounts)
	if flags == nil || err != nil {
		return err
	}
	// Creating a cgroup2 mount, even a detached one, sets the flags for all cgroup v2 mounts and also affects cgroup v1.
	fd, err := unix.Fsopen("cgroup2", unix.FSOPEN_CLOEXEC)
	if errors.Is(err, unix.ENOSYS) {
		return nil // the kernel predates the delay
	}
	if err != nil {
		return fmt.Errorf("open cgroup2: %w", err)
	}
	defer unix.Close(fd)
	for _, flag := range flags {
		err := unix.FsconfigSetFlag(fd, flag)
		if flag == favorDynmods && errors.Is(err, unix.EINVAL) {
			return nil // the kernel predates the delay
		}
		if err != nil {
			return fmt.Errorf("set %s of cgroup2: %w", flag, err)
		}
	}
	if err := unix.FsconfigCreate(fd); err != nil {
		return fmt.Errorf("configure cgroup2: %w", err)
	}
	return nil
}

// flagsWithoutDelays returns the current cgroup v2 mount flags plus favorDynmods, or nil if that flag is already set or
// cgroup v2 is not mounted. An unknown flag is an error, because the new mount would clear it.
func flagsWithoutDelays(mounts []*mountinfo.Info) (flags []string, err error) {
	for _, m := range mounts {
		if m.FSType != "cgroup2" {
			continue
		}
		if flags == nil {
			flags = []string{favorDynmods}
		}
		for option := range strings.SplitSeq(m.VFSOptions, ",") {
			switch {
			case option == favorDynmods:
				return nil, nil
			case option == "rw" || option == "ro" || option == "seclabel" || slices.Contains(flags, option):
			case slices.Contains(mountFlags, option):
				flags = append(flags, option)
			default:
				return nil, fmt.Errorf("cgroup2 is mounted with the unknown option %q", option)
			}
		}
	}
	return flags, nil
}
