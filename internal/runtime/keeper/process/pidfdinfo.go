package process

import "golang.org/x/sys/unix"

// pidfdExit returns the wait status of a reaped process, even if it was not a child (PIDFD_INFO_EXIT, Linux 6.15 and
// later).
func pidfdExit(fd int) (unix.WaitStatus, bool) {
	info := unix.PidfdInfo{Mask: unix.PIDFD_INFO_EXIT}
	if err := unix.IoctlPidfdInfo(fd, &info); err != nil || info.Mask&unix.PIDFD_INFO_EXIT == 0 {
		return 0, false
	}
	return unix.WaitStatus(uint32(info.Exit_code)), true
}
