package doctor

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/moby/sys/mountinfo"
	"github.com/moby/sys/userns"
	"golang.org/x/sys/unix"
)

// Minimum free disk space in bytes: what a new cluster with a few images needs, and the threshold below which an
// existing cluster stops writing.
const (
	minFreeNew      = 1 << 30
	minFreeExisting = 64 << 20
)

// Config describes the node that is to run on this host.
type Config struct {
	DataDir string
	Exists  bool // the data directory already holds a cluster
	APIPort int  // 0 skips the check
	// Programs returns an error if a binary that proa runs is missing. If nil, the check is skipped.
	Programs func() error
	// PodNetwork returns an error if pods cannot open the connections they need. It is nil, and the check is skipped,
	// if no node is running.
	PodNetwork func() error
}

// Checks returns the checks in the order in which their problems should be solved.
func Checks(c Config) []Check {
	checks := []Check{
		{Name: "root", Remedy: "Run it again with sudo", Try: root, Gate: true},
		{Name: "namespaces", Remedy: "Use a kernel (or a container) that allows creating network, mount, PID, IPC and UTS namespaces", Try: namespaces},
		{Name: "overlay file system", Remedy: "Load it with `modprobe overlay`, and keep the data directory on a disk file system such as ext4 or xfs", Try: func() error { return overlay(c.DataDir) }},
		{Name: "control groups", Remedy: "Mount cgroup v2 at /sys/fs/cgroup, or the v1 controllers cpu, cpuset, memory, pids and devices", Try: controllers},
		{Name: "network", Remedy: "Allow NET_ADMIN, and load nf_tables with `modprobe nf_tables`", Try: network},
		{Name: "links to other nodes", Remedy: "Load it with `modprobe vxlan`", Without: "pods cannot reach pods on other nodes", Try: tunnels},
		{Name: "forwarding", Remedy: "Allow net.ipv4.ip_forward to be set: `sysctl -w net.ipv4.ip_forward=1`", Try: forwarding},
		{Name: "shared mounts", Remedy: "Share them with `mount --make-rshared /`", Without: "volumes with mountPropagation, such as those of CSI drivers, do not work", Try: sharedRoot},
		diskSpace(c),
	}
	if c.Programs != nil {
		checks = append(checks, Check{Name: "programs", Remedy: "`proa kubectl` still works", Without: "pods can only run on an external container runtime", Try: c.Programs})
	}
	if c.PodNetwork != nil {
		checks = append(checks, Check{
			Name: "pod network", Remedy: "Configure every firewall to accept packets from and to these addresses",
			Without: "probes, services and DNS may fail", Try: c.PodNetwork,
		})
	}
	if c.APIPort != 0 {
		checks = append(checks, Check{
			Name:   fmt.Sprintf("port %d", c.APIPort),
			Remedy: "Stop the process that listens on it (`ss -ltnp`), or choose another port with --api-port",
			Try:    func() error { return portFree(c.APIPort) },
		})
	}
	return checks
}

func root() error {
	if uid := os.Geteuid(); uid != 0 {
		return fmt.Errorf("running as user %d", uid)
	}
	return nil
}

func namespaces() error {
	cmd := exec.Command("/proc/self/exe", "--help")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS,
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	_ = cmd.Process.Kill() // it only had to start
	_ = cmd.Wait()
	return nil
}

// overlay test-mounts overlayfs in the data directory, or its nearest existing parent, because support depends on the
// underlying file system.
func overlay(dataDir string) (err error) {
	dir, err := os.MkdirTemp(nearestDir(dataDir), ".proa-doctor-")
	defer func() {
		if errors.Is(err, syscall.ENOSPC) {
			err = nil // reported by the disk space check
		}
	}()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	paths := map[string]string{}
	for _, name := range []string{"lower", "upper", "work", "merged"} {
		paths[name] = filepath.Join(dir, name)
		if err := os.Mkdir(paths[name], 0o700); err != nil {
			return err
		}
	}
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", paths["lower"], paths["upper"], paths["work"])
	// Without volatile (Linux 5.10), unmounting syncs the whole underlying file system.
	if err = unix.Mount("overlay", paths["merged"], "overlay", 0, options+",volatile"); errors.Is(err, unix.EINVAL) {
		err = unix.Mount("overlay", paths["merged"], "overlay", 0, options)
	}
	if err != nil {
		err = fmt.Errorf("mount overlay in %s: %w", dir, err)
		if errors.Is(err, unix.EPERM) && userns.RunningInUserNS() {
			return remedied{err, "Use Linux 5.11 or newer, which allows unprivileged overlay mounts, or run proa with sudo"}
		}
		return err
	}
	return unix.Unmount(paths["merged"], unix.MNT_DETACH)
}

// controllers checks the cgroup controllers that resource limits need.
func controllers() error {
	version, have, want := "cgroup v2", []string(nil), []string{"cpu", "memory", "pids"}
	known, err := os.ReadFile("/proc/cgroups")
	if err != nil {
		return err
	}
	if data, err := os.ReadFile("/sys/fs/cgroup/cgroup.controllers"); err == nil {
		have = strings.Fields(string(data))
	} else {
		version, want = "cgroup v1", append(want, "devices", "cpuset")
		for line := range strings.Lines(string(known)) {
			if f := strings.Fields(line); len(f) == 4 && f[3] == "1" && mounted(f[0]) {
				have = append(have, f[0])
			}
		}
	}
	lacking := slices.DeleteFunc(want, func(c string) bool { return slices.Contains(have, c) })
	if len(lacking) == 0 {
		return nil
	}
	err = fmt.Errorf("%s lacks the controllers %s", version, strings.Join(lacking, ", "))
	commandLine, _ := os.ReadFile("/proc/cmdline")
	if slices.Contains(lacking, "memory") && memoryDisabled(string(known), string(commandLine)) {
		return remedied{err, memoryRemedy("/boot")}
	}
	return err
}

// memoryDisabled reports whether the memory controller is disabled, according to the kernel command line or, on kernels
// that list cgroup v2 controllers there, /proc/cgroups.
func memoryDisabled(known, commandLine string) bool {
	for line := range strings.Lines(known) {
		if f := strings.Fields(line); len(f) == 4 && f[0] == "memory" && f[3] == "0" {
			return true
		}
	}
	return strings.Contains(commandLine, "cgroup_disable=memory")
}

// memoryRemedy explains how to enable the memory controller on the kernel command line. Raspberry Pi OS disables it by
// default and keeps cmdline.txt in one of two places.
func memoryRemedy(boot string) string {
	for _, path := range []string{filepath.Join(boot, "firmware", "cmdline.txt"), filepath.Join(boot, "cmdline.txt")} {
		if _, err := os.Stat(path); err == nil {
			return "Add cgroup_enable=memory to the end of the line in " + path + ", and reboot"
		}
	}
	return "Remove cgroup_disable=memory from the kernel's command line (GRUB_CMDLINE_LINUX in /etc/default/grub, then `update-grub`), and reboot"
}

func mounted(controller string) bool {
	_, err := os.Stat(filepath.Join("/sys/fs/cgroup", controller, "tasks"))
	return err == nil
}

// sharedRoot checks that the root mount is shared, which mountPropagation needs. systemd
// makes it shared; other init systems may not.
func sharedRoot() error {
	mounts, err := mountinfo.GetMounts(nil)
	if err != nil {
		return err
	}
	for _, m := range mounts {
		if m.Mountpoint == "/" && !strings.Contains(m.Optional, "shared:") {
			return errors.New("the root file system has private mount propagation")
		}
	}
	return nil
}

func forwarding() error {
	const path = "/proc/sys/net/ipv4/ip_forward"
	if data, err := os.ReadFile(path); err == nil && strings.TrimSpace(string(data)) == "1" {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return f.Close()
}

// diskSpace returns the free space check. It is only a warning for an existing cluster, whose pods and reads need no
// space.
func diskSpace(c Config) Check {
	if c.Exists {
		return Check{Name: "disk space", Remedy: "Free some space", Without: "API writes and image pulls fail", Try: func() error { return space(c.DataDir, minFreeExisting) }}
	}
	return Check{Name: "disk space", Remedy: "Free some space, or choose another directory with --data-dir", Try: func() error { return space(c.DataDir, minFreeNew) }}
}

func space(dataDir string, minFree uint64) error {
	var fs unix.Statfs_t
	dir := nearestDir(dataDir)
	if err := unix.Statfs(dir, &fs); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	if free := fs.Bavail * uint64(fs.Bsize); free < minFree {
		return fmt.Errorf("%s has %d MiB free, needs %d", dir, free>>20, minFree>>20)
	}
	return nil
}

// portReleaseTime is how long the port of a killed server may stay in use.
const portReleaseTime = time.Second

func portFree(port int) error {
	for deadline := time.Now().Add(portReleaseTime); ; time.Sleep(20 * time.Millisecond) {
		l, err := net.Listen("tcp", fmt.Sprintf(":%d", port))
		switch {
		case err == nil:
			return l.Close()
		case !errors.Is(err, syscall.EADDRINUSE):
			return err
		case time.Now().After(deadline):
			return errors.New("already in use")
		}
	}
}

// nearestDir returns path or its nearest existing parent.
func nearestDir(path string) string {
	for path != "/" {
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			return path
		}
		path = filepath.Dir(path)
	}
	return path
}
