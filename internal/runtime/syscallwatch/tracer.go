package syscallwatch

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"
)

const maxContainers, maxSyscalls = 512, 512

// counters holds how often each system call of a container has failed with EPERM. They wrap around.
type counters [maxSyscalls]uint16

// tracer is an attached program. The kernel removes it when this process exits.
type tracer struct {
	counts *ebpf.Map // cgroup ID → counters; the program ignores other cgroups
	event  int
}

func attach() (*tracer, error) {
	point, err := findTracepoint()
	if err != nil {
		return nil, fmt.Errorf("tracing needs root on the host and a kernel with system call tracepoints: %w", err)
	}
	t := &tracer{}
	if t.counts, err = ebpf.NewMap(&ebpf.MapSpec{Type: ebpf.Hash, KeySize: 8, ValueSize: 2 * maxSyscalls, MaxEntries: maxContainers}); err != nil {
		return nil, fmt.Errorf("eBPF is not available: %w", err)
	}
	if t.event, err = point.attach(countEPERM(point, t.counts)); err != nil {
		t.counts.Close()
		return nil, fmt.Errorf("attach an eBPF program: %w", err)
	}
	return t, nil
}

func (t *tracer) Close() error { return errors.Join(unix.Close(t.event), t.counts.Close()) }

// countEPERM returns this program:
//
//	if ret == -EPERM && id < maxSyscalls && counts[cgroup] != nil { counts[cgroup][id]++ }
func countEPERM(point tracepoint, counts *ebpf.Map) asm.Instructions {
	return asm.Instructions{
		asm.LoadMem(asm.R2, asm.R1, point.resultAt, asm.DWord),
		asm.JNE.Imm(asm.R2, -int32(unix.EPERM), "done"),
		asm.LoadMem(asm.R6, asm.R1, point.numberAt, asm.DWord),
		asm.JGE.Imm(asm.R6, maxSyscalls, "done"),

		asm.FnGetCurrentCgroupId.Call(),
		asm.StoreMem(asm.RFP, -8, asm.R0, asm.DWord),
		asm.LoadMapPtr(asm.R1, counts.FD()),
		asm.Mov.Reg(asm.R2, asm.RFP),
		asm.Add.Imm(asm.R2, -8),
		asm.FnMapLookupElem.Call(),
		asm.JEq.Imm(asm.R0, 0, "done"),

		asm.LSh.Imm(asm.R6, 1),
		asm.Add.Reg(asm.R0, asm.R6),
		asm.LoadMem(asm.R1, asm.R0, 0, asm.Half),
		asm.Add.Imm(asm.R1, 1),
		asm.StoreMem(asm.R0, 0, asm.R1, asm.Half),

		asm.Mov.Imm(asm.R0, 1).WithSymbol("done"), // 0 would hide the event from perf and other tracers
		asm.Return(),
	}
}

// tracepoint holds the ID of raw_syscalls:sys_exit and the offsets of its fields.
type tracepoint struct {
	id                 uint64
	numberAt, resultAt int16
}

var formatFields = regexp.MustCompile(`(?s)ID: (\d+).*long id;\s+offset:(\d+);\s+size:8;.*long ret;\s+offset:(\d+);`)

func findTracepoint() (tracepoint, error) {
	format, err := readTraceFS("events/raw_syscalls/sys_exit/format")
	if err != nil {
		return tracepoint{}, err
	}
	m := formatFields.FindStringSubmatch(string(format))
	if m == nil {
		return tracepoint{}, errors.New("sys_exit has an unknown format")
	}
	number := func(i int) int { n, _ := strconv.Atoi(m[i]); return n }
	return tracepoint{uint64(number(1)), int16(number(2)), int16(number(3))}, nil
}

// readTraceFS reads a file of tracefs. Where that is not mounted, as in a container, it uses a detached mount.
func readTraceFS(name string) ([]byte, error) {
	if data, err := os.ReadFile("/sys/kernel/tracing/" + name); !errors.Is(err, os.ErrNotExist) {
		return data, err
	}
	fs, err := unix.Fsopen("tracefs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fs)
	if err := unix.FsconfigCreate(fs); err != nil {
		return nil, err
	}
	mount, err := unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_RDONLY)
	if err != nil {
		return nil, err
	}
	defer unix.Close(mount)
	return os.ReadFile(fmt.Sprintf("/proc/self/fd/%d/%s", mount, name))
}

// attach runs a program at the tracepoint, on all CPUs, until the returned descriptor is closed.
func (t tracepoint) attach(code asm.Instructions) (event int, err error) {
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: "proa_seccomp", Type: ebpf.TracePoint, Instructions: code, License: "Apache-2.0"})
	if err != nil {
		return -1, err
	}
	defer program.Close()
	// The perf event only holds the program. It stays disabled, so it collects nothing itself.
	event, err = unix.PerfEventOpen(&unix.PerfEventAttr{Type: unix.PERF_TYPE_TRACEPOINT, Config: t.id, Bits: unix.PerfBitDisabled}, -1, 0, -1, unix.PERF_FLAG_FD_CLOEXEC)
	if err != nil {
		return -1, err
	}
	if err := unix.IoctlSetInt(event, unix.PERF_EVENT_IOC_SET_BPF, program.FD()); err != nil {
		unix.Close(event)
		return -1, err
	}
	return event, nil
}
