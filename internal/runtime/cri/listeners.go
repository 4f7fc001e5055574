package cri

import (
	"errors"
	"io/fs"
	"net/netip"
	"slices"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Listeners returns the addresses on which a pod's processes listen, by protocol ("TCP" or "UDP"). It returns nil if they
// are unknown: the pod has no running sandbox, uses the host's network, or has a runtime handler, which may keep its
// sockets out of the host's kernel.
func (s *Service) Listeners(namespace, name string) (found map[string][]netip.AddrPort) {
	netns := s.podNetNS(namespace, name)
	if netns == "" {
		return nil
	}
	_ = inNetNS(netns, func() (err error) { // found stays nil on error
		found, err = threadListeners()
		return err
	})
	return found
}

func (s *Service) podNetNS(namespace, name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sb := range s.sandboxes {
		if m := sb.config().GetMetadata(); m.GetNamespace() == namespace && m.GetName() == name && sb.ready() && sb.record.Handler == "" {
			return sb.status.NetNS
		}
	}
	return ""
}

// threadListeners reads the socket tables of the calling thread's network namespace.
func threadListeners() (map[string][]netip.AddrPort, error) {
	proc, err := procfs.NewFS("/proc/thread-self")
	if err != nil {
		return nil, err
	}
	tcp, tcpErr := socketsInState(unix.BPF_TCP_LISTEN, proc.NetTCP, proc.NetTCP6)
	udp, udpErr := socketsInState(unix.BPF_TCP_CLOSE, proc.NetUDP, proc.NetUDP6) // bound, but not connected
	if err := errors.Join(tcpErr, udpErr); err != nil {
		return nil, err
	}
	return map[string][]netip.AddrPort{"TCP": tcp, "UDP": udp}, nil
}

func socketsInState[T procfs.NetTCP | procfs.NetUDP](state uint64, ipv4, ipv6 func() (T, error)) (found []netip.AddrPort, err error) {
	v4, err := ipv4()
	if err != nil {
		return nil, err
	}
	v6, err := ipv6()
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the kernel may lack IPv6
		return nil, err
	}
	for _, socket := range append(v4, v6...) {
		if addr, ok := netip.AddrFromSlice(socket.LocalAddr); ok && socket.St == state {
			found = append(found, netip.AddrPortFrom(addr.Unmap(), uint16(socket.LocalPort)))
		}
	}
	slices.SortFunc(found, netip.AddrPort.Compare)
	return slices.Compact(found), nil
}
