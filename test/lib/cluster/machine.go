package cluster

import (
	"context"
	"fmt"
	"hash/fnv"
	"net/netip"
	"os"
	"os/exec"
	"strings"

	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/sys/porttest"
)

// Machine simulates another host with a network namespace that has one link, to the real host. It shares the host's
// file systems and cgroups.
type Machine struct {
	Name string     // of the namespace, as `ip netns` lists it
	Host netip.Addr // the host's end of the link
	Own  netip.Addr
}

// NewMachine creates a Machine with IPv4 addresses. The name must be unique to the test.
func NewMachine(name string) (*Machine, error) {
	// 198.18.0.0/15 is reserved for benchmarking (RFC 2544). Each Machine gets four addresses.
	// The search starts at a hash, which avoids the links that a killed test has left behind.
	n, err := porttest.Reserve("link", int(nameHash(name)%16000), 1<<14-1, func(int) bool { return true })
	if err != nil {
		return nil, err
	}
	return newMachine(name, netip.AddrFrom4([4]byte{198, 18, byte(n >> 6), byte(n << 2)}), 30)
}

// NewMachineIPv6 creates an IPv6-only Machine.
func NewMachineIPv6(name string) (*Machine, error) {
	// The host routes between Machines. For IPv6, that needs net.ipv6.conf.all.forwarding, not just the link's sysctl.
	if err := podnet.ForwardIPv6(); err != nil {
		return nil, fmt.Errorf("enable IPv6 forwarding on the host: %w", err)
	}
	sum := nameHash(name)
	// 2001:2::/48 is reserved for benchmarking (RFC 5180).
	return newMachine(name, netip.AddrFrom16([16]byte{0x20, 0x01, 0, 2, 6: byte(sum >> 24), byte(sum >> 16), byte(sum >> 8), byte(sum)}), 64)
}

func nameHash(name string) uint32 {
	h := fnv.New32a()
	fmt.Fprint(h, name)
	return h.Sum32()
}

// newMachine gives the first two addresses after net to the ends of the link.
func newMachine(name string, net netip.Addr, bits int) (*Machine, error) {
	m := &Machine{Name: name, Host: net.Next(), Own: net.Next().Next()}
	script := fmt.Sprintf(`set -e
ip netns add %[1]s
ip link add %[2]s type veth peer name eth0 netns %[1]s
ip addr add %[3]s/%[5]d dev %[2]s %[6]s
ip link set %[2]s up
echo 1 > /proc/sys/net/ipv4/conf/%[2]s/forwarding
ip -n %[1]s link set lo up
ip -n %[1]s addr add %[4]s/%[5]d dev eth0 %[6]s
ip -n %[1]s link set eth0 up
ip -n %[1]s route add default via %[3]s
`, m.Name, m.link(), m.Host, m.Own, bits, noDAD(net))
	if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
		_ = m.Remove()
		return nil, fmt.Errorf("create network namespace %s: %w: %s", name, err, out)
	}
	return m, nil
}

// link returns the name of the host's end of the link.
func (m *Machine) link() string { return fmt.Sprintf("m%08x", nameHash(m.Name)) }

// noDAD returns the flag that skips duplicate address detection, so that an IPv6 address is usable immediately.
func noDAD(a netip.Addr) string {
	if a.Is6() {
		return "nodad"
	}
	return ""
}

// Remove deletes the Machine. Processes that still run in it keep the namespace alive, without a name.
func (m *Machine) Remove() error {
	// The kernel removes the links of a namespace in the background, and the next machine may have the same name.
	_ = exec.Command("ip", "link", "del", m.link()).Run() // it may not exist
	out, err := exec.Command("ip", "netns", "del", m.Name).CombinedOutput()
	if err != nil && !strings.Contains(string(out), "No such file") {
		return fmt.Errorf("remove network namespace %s: %w: %s", m.Name, err, out)
	}
	return nil
}

// Cut silently drops all packets on the Machine's link, until Heal.
func (m *Machine) Cut(ctx context.Context) error {
	return m.filter(ctx, `add table netdev cut
add chain netdev cut in { type filter hook ingress device eth0 priority 0; policy drop; }
add chain netdev cut out { type filter hook egress device eth0 priority 0; policy drop; }`)
}

// CutFrom drops the packets between the machine and another one with IPv4, until Heal. The host still reaches both.
func (m *Machine) CutFrom(ctx context.Context, other *Machine) error {
	return m.filter(ctx, fmt.Sprintf(`add table netdev cut
add chain netdev cut in { type filter hook ingress device eth0 priority 0; }
add chain netdev cut out { type filter hook egress device eth0 priority 0; }
add rule netdev cut in ip saddr %[1]s drop
add rule netdev cut out ip daddr %[1]s drop`, other.Own))
}

// Heal undoes Cut and CutFrom.
func (m *Machine) Heal(ctx context.Context) error { return m.filter(ctx, "delete table netdev cut") }

func (m *Machine) filter(ctx context.Context, rules string) error {
	if out, err := m.Command(ctx, "nft", rules).CombinedOutput(); err != nil {
		return fmt.Errorf("update packet filter in network namespace %s: %w: %s", m.Name, err, out)
	}
	return nil
}

// Command returns a command that runs on the Machine, or on the host if m is nil. It uses nsenter, because `ip netns
// exec` would hide the cgroups.
func (m *Machine) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	if m == nil {
		return exec.CommandContext(ctx, name, args...)
	}
	return exec.CommandContext(ctx, "nsenter", append([]string{"--net=/run/netns/" + m.Name, "--", name}, args...)...)
}

// Links returns the Machine's /proc/net/dev.
func (m *Machine) Links(ctx context.Context) (string, error) {
	if m == nil {
		data, err := os.ReadFile("/proc/net/dev")
		return string(data), err
	}
	out, err := m.Command(ctx, "cat", "/proc/net/dev").Output()
	return string(out), err
}
