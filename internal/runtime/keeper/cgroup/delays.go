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

// AvoidDelays speeds up moving processes between cgroups by enabling the favordynmods mount option. Since Linux 6.0,
// the first move after an idle period otherwise waits about 10 ms, in any hierarchy, for an RCU grace period, which doubles
// a pod's startup time. The option applies host-wide until reboot. Without cgroup v2, AvoidDelays does nothing.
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
		return nil // kernels without fsopen(2) already move processes between cgroups quickly
	}
	if err != nil {
		return fmt.Errorf("open cgroup2: %w", err)
	}
	defer unix.Close(fd)
	for _, flag := range flags {
		err := unix.FsconfigSetFlag(fd, flag)
		if flag == favorDynmods && errors.Is(err, unix.EINVAL) {
			return nil // kernels before 6.0 neither support nor need favordynmods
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

// flagsWithoutDelays returns the current cgroup v2 mount flags with favordynmods added. It returns nil if that flag is
// already set or cgroup v2 is not mounted. It fails on an unrecognized flag, because mounting cgroup v2 without that
// flag would clear it host-wide.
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
