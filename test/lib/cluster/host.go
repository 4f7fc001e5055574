package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/node/cgroup"
)

// Host is a computer in a Lab. Unlike a Machine, it has its own processes, mounts, hostname, /run and /var, so it can be
// powered off, and commands need no flags. Only /var/lib, the CNI directories and the home directory survive a reboot.
type Host struct {
	Name string
	Addr netip.Addr // at which the others see it
	NAT  NAT        // may change only while the host is off

	lab  *Lab
	init *holder // nil while it is off
	// network is the path of the network namespace while the host is on, for other goroutines.
	network atomic.Pointer[string]
}

// AddHost returns a new host that is powered off, with the given proa binary.
func (l *Lab) AddHost(name, binary string) (*Host, error) {
	h := &Host{Name: name, lab: l}
	h.ChangeAddress()
	l.hosts = append(l.hosts, h)
	if err := l.Shell(fmt.Sprintf(`mkdir -p %s; cd %[1]s; mkdir bin lib home; printf '#!/bin/sh\nexec "$@"\n' >bin/sudo; chmod +x bin/sudo`, h.dir())); err != nil {
		return nil, err
	}
	return h, h.Install(binary)
}

func (h *Host) dir() string { return filepath.Join(h.lab.dir, h.Name) }

// Data returns the path to which the default data directory resolves. It differs between hosts, because they share the
// cgroups, whose names are derived from it.
func (h *Host) Data() string { return filepath.Join(h.dir(), "lib", "proa") }

// Install makes binary the host's proa and kubectl.
func (h *Host) Install(binary string) error {
	return h.lab.Shell(fmt.Sprintf("ln -sf %s %s/bin/proa; ln -sf %s %[2]s/bin/kubectl", binary, h.dir(), KubectlOf(binary)))
}

// Erase deletes everything on the host but the binary. The host must be off.
func (h *Host) Erase() error {
	return h.lab.Shell(fmt.Sprintf("cd %s; rm -rf lib home etc opt; mkdir lib home", h.dir()))
}

// ChangeAddress assigns an address that no host has had. It takes effect at the next PowerOn.
func (h *Host) ChangeAddress() {
	h.lab.last = h.lab.last.Next()
	h.Addr = h.lab.last
}

// PowerOn boots the host, unless it is on. It does not start proa.
func (h *Host) PowerOn() (err error) {
	if h.init != nil {
		return nil
	}
	h.init, err = hold(fmt.Sprintf(`mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var
[ ! -d /etc/kubernetes ] || mount -t tmpfs tmpfs /etc/kubernetes
for dir in /etc/cni /opt/cni; do mkdir -p $dir "$0$dir"; mount --bind "$0$dir" $dir; done
ln -s "$0/lib" /var/lib; ln -s /run /var/run; mkdir /var/log
mount --make-rshared /; echo %s >/proc/sys/kernel/hostname`, h.Name), h.dir(),
		"nsenter", "--mount="+h.lab.init.proc("ns/mnt"), "unshare", "--net", "--uts", "--pid", "--fork", "--mount-proc", "--propagation", "slave")
	if err != nil {
		return fmt.Errorf("boot %s: %w", h.Name, err)
	}
	h.network.Store(new(h.init.proc("ns/net")))
	if h.NAT != NoNAT {
		return h.lab.Shell(h.connectThroughNAT())
	}
	// The hardware address follows the IP address, so that the other hosts' ARP caches stay valid.
	return h.lab.Shell(fmt.Sprintf(`ip link add to-%[1]s master br0 up type veth peer name eth0 address 02:00:00:00:07:%02[2]x netns %[3]d
printf 'link set lo up\naddr add %[4]s/24 dev eth0\nlink set eth0 up\nroute add default via %[5]s\n' | nsenter --target %[3]d --net ip -batch -`,
		h.Name, h.Addr.As4()[3], h.init.cmd.Process.Pid, h.Addr, gateway))
}

// PowerOff disconnects the host and kills all its processes, unless it is off.
func (h *Host) PowerOff() error {
	if h.init == nil {
		return nil
	}
	h.network.Store(nil)
	disconnect := "ip link del to-" + h.Name
	if h.NAT != NoNAT {
		disconnect += fmt.Sprintf("; nft delete table ip %s; ip addr flush dev br0 label br0:%[1]s", h.Name)
	}
	nodes, err := h.nodes()
	err = errors.Join(err, h.lab.Shell(disconnect), h.init.release())
	h.init = nil

	// All hosts share the cgroup tree, so a node's cgroups would outlive its host.
	for _, l := range nodes {
		err = errors.Join(err, cgroup.ReleaseStandard("/sys/fs/cgroup", l.Cgroup(), removeCgroup), removeCgroup(l.Cgroup()))
	}
	return err
}

// nodes identifies the host's default node, and all others that have a runtime directory. The host must be on.
func (h *Host) nodes() ([]layout.Layout, error) {
	standard, err := layout.For(h.Data())
	if err != nil {
		return nil, err
	}

	nodes := []layout.Layout{standard}
	entries, _ := os.ReadDir(h.init.proc("root") + layout.RunDir) // missing if proa has not run
	for _, entry := range entries {
		if entry.IsDir() {
			nodes = append(nodes, layout.Layout{ID: entry.Name()})
		}
	}
	return nodes, nil
}

func removeCgroup(name string) error {
	roots, err := filepath.Glob("/sys/fs/cgroup/*" + name) // cgroup v1
	var dirs []string
	for _, root := range append(roots, "/sys/fs/cgroup"+name) {
		_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error { // most roots do not exist
			if err == nil && entry.IsDir() {
				dirs = append(dirs, path)
			}
			return nil
		})
	}
	for _, dir := range slices.Backward(dirs) {
		if failed := os.Remove(dir); !errors.Is(failed, fs.ErrNotExist) { // a hierarchy may have several names
			err = errors.Join(err, failed)
		}
	}
	return err
}

// Start starts a simple shell command on the host. The returned process is the command itself, so it can be signalled.
func (h *Host) Start(ctx context.Context, command string, output io.Writer) (*exec.Cmd, error) {
	if h.init == nil {
		return nil, fmt.Errorf("%s is powered off", h.Name)
	}
	cmd := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(h.init.cmd.Process.Pid), "--net", "--mount", "--uts",
		"sh", "-c", `cd "$0" && exec `+command, h.lab.Shared())
	cmd.Env = Environment("PATH="+h.dir()+"/bin:"+os.Getenv("PATH"), "HOME="+h.dir()+"/home")
	cmd.Stdout, cmd.Stderr = output, output
	return cmd, inNamespace(h.init.proc("ns/pid_for_children"), cmd.Start)
}

// Listen listens at a TCP address of the host, which must be on.
func (h *Host) Listen(addr string) (net.Listener, error) { return h.init.listen(addr) }

// Client returns an administrator's client for the server on this host, at its current address.
func (h *Host) Client() (kubernetes.Interface, error) {
	config, err := h.ClientConfig()
	if err != nil {
		return nil, err
	}
	return kubernetes.NewForConfig(config)
}

// ClientConfig returns the configuration of Client.
func (h *Host) ClientConfig() (*rest.Config, error) {
	config, err := clientcmd.BuildConfigFromFlags("", h.lab.Path(filepath.Join(h.Data(), "kubeconfig")))
	if err != nil {
		return nil, err
	}
	config.Host, config.ServerName = "https://"+netip.AddrPortFrom(h.Addr, 6443).String(), "kubernetes"
	config.QPS, config.Dial, config.Proxy = -1, h.lab.Dial, direct
	return config, nil
}

func direct(*http.Request) (*url.URL, error) { return nil, nil }
