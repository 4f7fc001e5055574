package rootless

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// defaultNodePorts is the default range of a service's node ports.
const defaultNodePorts = "30000-32767"

// networkNamespace is where the network namespace is mounted for pasta. Debian's AppArmor profile only lets pasta open
// namespaces in directories like this one.
const networkNamespace = "/run/user/0/netns/proa"

func mountNetworkNamespace() error {
	if err := os.MkdirAll(filepath.Dir(networkNamespace), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(networkNamespace, nil, 0o444); err != nil {
		return err
	}
	if err := unix.Mount("/proc/self/ns/net", networkNamespace, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount the network namespace: %w", err)
	}
	return nil
}

// startNetwork connects the network namespace of the process with PID holder to the host's network, and forwards the
// API server port and the NodePorts into it.
func (c Config) startNetwork(ctx context.Context, holder int) (process, error) {
	// Use /tmp, because Debian's AppArmor profile for pasta allows it.
	dir, err := os.MkdirTemp("/tmp", "proa-")
	if err != nil {
		return process{}, err
	}
	defer os.RemoveAll(dir)
	if !ForwardsNodePorts() {
		addr := c.OnlyAPIAt
		if addr == "" || addr == "::" { // slirp4netns listens only on IPv4
			addr = "0.0.0.0"
		}
		return startSlirp(holder, addr, c.APIPort, dir)
	}
	pidFile := filepath.Join(dir, "pid")
	for _, addressing := range pastaAddressing {
		if err = startPasta(ctx, holder, append(c.pastaArguments(pidFile), addressing...)); err == nil {
			break
		}
	}
	if err != nil {
		return process{}, err
	}
	text, err := os.ReadFile(pidFile)
	if err != nil {
		return process{}, err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return process{}, fmt.Errorf("pasta's PID: %w", err)
	}
	return processOf(pid)
}

// ForwardsNodePorts reports whether pasta is installed. The alternative, slirp4netns, forwards only the API server's port.
func ForwardsNodePorts() bool {
	_, err := exec.LookPath("pasta")
	return err == nil
}

// startPasta starts pasta in the background and returns when the network is up.
func startPasta(ctx context.Context, holder int, arguments []string) error {
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--target", strconv.Itoa(holder), "--user", "--mount", "--", "pasta"}, arguments...)...)
	var stderr bytes.Buffer
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second // in case the daemon keeps stderr open
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("pasta: %w: %s", err, lastLine(stderr.String()))
	}
	return nil
}

// isNodePort reports whether a port is in the range of node ports.
func (c Config) isNodePort(port int) bool {
	var first, last int
	_, _ = fmt.Sscanf(cmp.Or(c.NodePorts, defaultNodePorts), "%d-%d", &first, &last) // the range has been validated
	return first <= port && port <= last
}

// mappedNodePorts returns those of the Mapped ports that pasta would otherwise listen on, sorted.
func (c Config) mappedNodePorts() map[string][]int {
	taken := map[string][]int{}
	for protocol, ports := range c.Mapped {
		for _, port := range slices.Compact(slices.Sorted(slices.Values(ports))) {
			if c.isNodePort(port) && c.OnlyAPIAt == "" && ForwardsNodePorts() {
				taken[protocol] = append(taken[protocol], port)
			}
		}
	}
	return taken
}

// pastaArguments returns the arguments for pasta(1). They disable access from pods to the host's loopback addresses.
func (c Config) pastaArguments(pidFile string) []string {
	nodePorts := func(protocol string) string {
		spec := cmp.Or(c.NodePorts, defaultNodePorts)
		for _, port := range c.Mapped[protocol] {
			spec += fmt.Sprintf(",~%d", port)
		}
		return spec
	}

	tcp := nodePorts("tcp")
	if !c.isNodePort(c.APIPort) { // pasta rejects overlapping ranges
		tcp = fmt.Sprintf("%d,%s", c.APIPort, tcp)
	}
	ports := []string{"--tcp-ports", tcp, "--udp-ports", nodePorts("udp")}
	if c.OnlyAPIAt != "" {
		ports = []string{"--tcp-ports", fmt.Sprintf("%s/%d", c.OnlyAPIAt, c.APIPort), "--udp-ports", "none"}
	}
	return append(ports, "--config-net", "--quiet", "--no-map-gw", "--no-netns-quit", "--pid", pidFile,
		"--tcp-ns", "none", "--udp-ns", "none", "--netns", networkNamespace)
}

// pastaAddressing lists alternative flags of pasta, in order of preference. By default, the namespace gets the host's own
// address, at which pods then cannot reach the host.
var pastaAddressing = [][]string{
	// The node port of a private load balancer responds only at the loopback address, so connections must arrive there.
	{"--map-guest-addr", mappedHost, "--host-lo-to-ns-lo"},
	// Releases before October 2024 do that by default.
	{"--map-guest-addr", mappedHost},
	// Releases before August 2024 lack both flags.
	staticAddress,
	// On a host without a gateway, pasta has no interface whose configuration it could copy.
	append([]string{"--interface", "lo", "--ns-ifname", "eth0", "--mac-addr", "52:55:0a:00:02:02"}, staticAddress...),
}

// staticAddress is the same as slirp4netns's.
var staticAddress = []string{"--address", "10.0.2.100", "--netmask", "255.255.255.0", "--gateway", "10.0.2.2"}

func lastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return lines[len(lines)-1]
}
