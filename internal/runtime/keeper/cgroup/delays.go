package cgroup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// favorDynmods is the mount option of cgroup v2 for hosts whose processes often change their cgroup.
const favorDynmods = "favordynmods"

// mountFlags are the options of a cgroup v2 mount (cgroups(7)).
var mountFlags = []string{
	favorDynmods, "nsdelegate", "memory_localevents", "memory_recursiveprot", "memory_hugetlb_accounting", "pids_localevents",
}

// AvoidDelays makes the kernel move processes between cgroups without delay. Since Linux 6.0, the first move after an
// idle period waits about 10 ms for an RCU grace period, in every hierarchy, which used to be half of a pod's startup
// time. Earlier kernels never waited. The setting restores that behavior host-wide until reboot. Without cgroup v2 it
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
	// A new mount sets the flags for all cgroup v2 mounts, and they also affect cgroup v1. It need not be attached
	// anywhere.
	fd, err := unix.Fsopen("cgroup2", unix.FSOPEN_CLOEXEC)
	if errors.Is(err, unix.ENOSYS) {
		return nil // this kernel has no such delay
	}
	if err != nil {
		return fmt.Errorf("open cgroup2: %w", err)
	}
	defer unix.Close(fd)
	for _, flag := range flags {
		err := unix.FsconfigSetFlag(fd, flag)
		if flag == favorDynmods && errors.Is(err, unix.EINVAL) {
			return nil // this kernel has no such delay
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

// flagsWithoutDelays returns the flags that cgroup v2 is mounted with, and favorDynmods. It returns nil if that is set
// already or if cgroup v2 is not mounted, and an error for a flag that it does not know and that would therefore be lost.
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
