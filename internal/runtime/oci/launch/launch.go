package launch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/mountns"
)

// Name is the name of a process until it executes its command.
const Name = "proa-init"

// Launcher starts processes in containers.
type Launcher struct {
	program *os.File // a sealed copy of the pause program
}

// New makes a Launcher that runs a program. The program can't be changed through its descriptor: containers may get one.
func New(program *os.File) *Launcher { return &Launcher{program} }

// Container is a container with a process to start in it.
type Container struct {
	ID      string
	Config  *configs.Config
	Process *libcontainer.Process
	Streams [3]*os.File // the standard streams; nil = /dev/null
	Filter  []byte      // the compiled program of Config.Seccomp
	Cgroups cgroups.Manager
}

// Start makes a container. Its process, which is a child of this one, runs the command when a FIFO is opened for reading.
func (l *Launcher) Start(c *Container, fifo string) (pid int, err error) {
	if err := errors.Join(c.supported(), supportedNamespaces(c.Config.Namespaces), supportedMounts(c.Config.Mounts), supportedPropagation(c.Config.RootPropagation)); err != nil {
		return 0, err
	}
	t := newThread()
	defer t.end()
	files, err := openFiles(fifo, c.Config.Namespaces.PathOf(configs.NEWPID), "")
	if err != nil {
		return 0, err
	}
	defer closeAll(files)
	var p *process
	err = t.do(func() (err error) { p, err = l.startIn(c, files); return err })
	if err != nil {
		return 0, err
	}
	defer p.close()
	r := &rootfs{}
	defer r.close()
	if err := c.run(t, p, r); err != nil {
		p.kill()
		return 0, err
	}
	return p.Pid, nil
}

// run builds the container around its process.
func (c *Container) run(t *thread, p *process, r *rootfs) error {
	if err := c.Cgroups.Apply(p.Pid); err != nil {
		return fmt.Errorf("enter cgroup: %w", err)
	}
	if err := c.Cgroups.Set(c.Config.Cgroups.Resources); err != nil {
		return fmt.Errorf("set up cgroup: %w", err)
	}
	if err := c.limit(p.Pid); err != nil {
		return err
	}
	mounts, links, err := c.mounts(p.Pid)
	if err != nil {
		return err
	}
	if err := t.do(func() error { return c.build(r, p, mounts, links) }); err != nil {
		return err
	}
	image, err := c.image(r.dir, true)
	if err != nil {
		return err
	}
	return p.run(image)
}

// startIn enters the container's namespaces and starts its process there.
func (l *Launcher) startIn(c *Container, files []*os.File) (*process, error) {
	var flags uintptr
	for _, ns := range c.Config.Namespaces {
		switch {
		case ns.Type == configs.NEWPID && ns.Path == "":
			flags = unix.CLONE_NEWPID
		case ns.Type != configs.NEWPID && ns.Path != "":
			if err := join(ns.Path); err != nil {
				return nil, err
			}
		}
	}
	if err := mountns.JoinBare(); err != nil {
		return nil, err
	}
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return nil, fmt.Errorf("new mount namespace: %w", err)
	}
	unix.Umask(0) // of this thread alone: the modes of files are as they are given
	return l.start(c.Streams, files, flags)
}

func join(path string) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open namespace", Path: path, Err: err}
	}
	defer unix.Close(fd)
	if err := unix.Setns(fd, 0); err != nil {
		return &os.PathError{Op: "join namespace", Path: path, Err: err}
	}
	return nil
}

// limit gives a process the limits that it can't take itself.
func (c *Container) limit(pid int) error {
	// The keeper's affinity is not for containers. The kernel takes the CPUs of the cgroup from these.
	var cpus unix.CPUSet
	cpus.Fill()
	_ = unix.SchedSetaffinity(pid, &cpus)
	if score := c.Config.OomScoreAdj; score != nil {
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), []byte(strconv.Itoa(*score)), 0); err != nil {
			return err
		}
	}
	limits := c.Config.Rlimits
	if len(c.Process.Rlimits) > 0 {
		limits = c.Process.Rlimits
	}
	for _, l := range limits {
		if err := unix.Prlimit(pid, l.Type, &unix.Rlimit{Cur: l.Soft, Max: l.Hard}, nil); err != nil {
			return fmt.Errorf("resource limit %d: %w", l.Type, err)
		}
	}
	return nil
}

// mounts returns the mounts of the configuration, with those that a mount of type cgroup stands for, and links by their
// paths.
func (c *Container) mounts(pid int) (all []*configs.Mount, links map[string]string, err error) {
	for _, m := range c.Config.Mounts {
		if m.Device != "cgroup" {
			all = append(all, m)
			continue
		}
		some, names, err := cgroupMounts(m, pid)
		if err != nil {
			return nil, nil, fmt.Errorf("mount %s: %w", m.Destination, err)
		}
		all, links = append(all, some...), names
	}
	return all, links, nil
}

// build makes the file system and makes it the process's root.
func (c *Container) build(r *rootfs, p *process, mounts []*configs.Mount, links map[string]string) error {
	if err := r.enter(c.Config); err != nil {
		return err
	}
	proc, err := c.takeProc(p)
	if err != nil {
		return err
	}
	r.open = append(r.open, proc)
	if c.Config.Namespaces.Contains(configs.NEWCGROUP) { // the process is in its own one now
		if err := join(fmt.Sprintf("/proc/%d/ns/cgroup", p.Pid)); err != nil {
			return err
		}
	}
	for _, m := range mounts {
		if err := r.mount(m, proc); err != nil {
			return fmt.Errorf("mount %s: %w", m.Destination, err)
		}
	}
	for path, to := range links {
		if err := r.link(path, to); err != nil {
			return &os.PathError{Op: "link", Path: path, Err: err}
		}
	}
	if err := r.makeDevices(c.Config.Devices); err != nil {
		return err
	}
	if _, err := r.folder(filepath.Clean("/"+c.Process.Cwd), 0); err != nil {
		return fmt.Errorf("working directory %s: %w", c.Process.Cwd, err)
	}
	if err := r.pivot(c.Config); err != nil {
		return err
	}
	return r.protect(c.Config)
}

// takeProc returns the /proc of the process's PID namespace, as a mount that is mounted nowhere yet.
func (c *Container) takeProc(p *process) (int, error) {
	var r request
	if c.Config.Namespaces.PathOf(configs.NEWPID) != "" {
		r.JoinProcesses = 1
	}
	if c.Config.Namespaces.Contains(configs.NEWCGROUP) {
		r.OwnCgroups = 1
	}
	for _, m := range c.Config.Mounts {
		if m.Device == "proc" {
			r.ProcAttributes = uint32(attributes(m.Flags))
		}
	}
	if err := p.ask(r); err != nil {
		return -1, err
	}
	number, err := p.report()
	if err != nil {
		return -1, err
	}
	return p.take(number)
}
