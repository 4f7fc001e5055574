package syscallwatch

import (
	"slices"

	"github.com/containerd/containerd/v2/contrib/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

// restricted names the system calls that the default profile can deny, apart from obsolete ones. It leaves out socket,
// whose EPERM nearly always means a missing CAP_NET_RAW, and open_tree, which libcontainer tries in every exec.
var restricted = map[int]string{
	unix.SYS_ACCT: "acct", unix.SYS_ADD_KEY: "add_key", unix.SYS_BPF: "bpf", unix.SYS_CHROOT: "chroot",
	unix.SYS_CLOCK_SETTIME: "clock_settime", unix.SYS_CLONE: "clone", unix.SYS_DELETE_MODULE: "delete_module", unix.SYS_FANOTIFY_INIT: "fanotify_init",
	unix.SYS_FINIT_MODULE: "finit_module", unix.SYS_FSCONFIG: "fsconfig", unix.SYS_FSMOUNT: "fsmount", unix.SYS_FSOPEN: "fsopen",
	unix.SYS_FSPICK: "fspick", unix.SYS_GET_MEMPOLICY: "get_mempolicy", unix.SYS_INIT_MODULE: "init_module", unix.SYS_IO_URING_ENTER: "io_uring_enter",
	unix.SYS_IO_URING_REGISTER: "io_uring_register", unix.SYS_IO_URING_SETUP: "io_uring_setup", unix.SYS_KCMP: "kcmp", unix.SYS_KEXEC_LOAD: "kexec_load",
	unix.SYS_KEYCTL: "keyctl", unix.SYS_MBIND: "mbind", unix.SYS_MIGRATE_PAGES: "migrate_pages", unix.SYS_MOUNT: "mount",
	unix.SYS_MOUNT_SETATTR: "mount_setattr", unix.SYS_MOVE_MOUNT: "move_mount", unix.SYS_MOVE_PAGES: "move_pages", unix.SYS_OPEN_BY_HANDLE_AT: "open_by_handle_at",
	unix.SYS_PERF_EVENT_OPEN: "perf_event_open", unix.SYS_PERSONALITY: "personality", unix.SYS_PIDFD_GETFD: "pidfd_getfd",
	unix.SYS_PIVOT_ROOT: "pivot_root", unix.SYS_PROCESS_MADVISE: "process_madvise", unix.SYS_QUOTACTL: "quotactl", unix.SYS_REBOOT: "reboot",
	unix.SYS_REQUEST_KEY: "request_key", unix.SYS_SET_MEMPOLICY: "set_mempolicy", unix.SYS_SETDOMAINNAME: "setdomainname", unix.SYS_SETHOSTNAME: "sethostname",
	unix.SYS_SETNS: "setns", unix.SYS_SETTIMEOFDAY: "settimeofday", unix.SYS_SWAPOFF: "swapoff", unix.SYS_SWAPON: "swapon",
	unix.SYS_SYSLOG: "syslog", unix.SYS_UMOUNT2: "umount2", unix.SYS_UNSHARE: "unshare", unix.SYS_USERFAULTFD: "userfaultfd",
	unix.SYS_VHANGUP: "vhangup", unix.SYS_VMSPLICE: "vmsplice",
}

// denials returns how often each system call was denied between two readings. The EPERM of a call that the container's
// profile allows has another cause.
func denials(process *specs.Process, before, after *counters) map[string]int {
	profile := seccomp.DefaultProfile(&specs.Spec{Process: process, Linux: &specs.Linux{}})
	denied := map[string]int{}
	for number, name := range restricted {
		allows := func(rule specs.LinuxSyscall) bool {
			return rule.Action == specs.ActAllow && len(rule.Args) == 0 && slices.Contains(rule.Names, name)
		}
		if count := after[number] - before[number]; count > 0 && !slices.ContainsFunc(profile.Syscalls, allows) {
			denied[name] = int(count)
		}
	}
	return denied
}
