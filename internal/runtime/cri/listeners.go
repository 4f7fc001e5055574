package cri

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Listeners returns the addresses on which a pod's processes listen, by protocol ("TCP" or "UDP"). A protocol is omitted
// if its /proc/net tables are unreadable or too long.
//
// Listeners returns nil if the pod has no running sandbox or uses the host network. It also returns nil for a pod with a
// runtime handler, because the host kernel may not see the sockets of a sandboxed runtime.
func (s *Service) Listeners(namespace, name string) (found map[string][]netip.AddrPort) {
	netns := s.podNetNS(namespace, name)
	if netns == "" {
		return nil
	}
	_ = inNetNS(netns, func() error { // found stays nil on error
		found = readListeners(os.DirFS("/proc/thread-self/net"))
		return nil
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

// maxSockets limits the rows that are read from one socket table, whose length the pod controls.
const maxSockets = 4096

// readListeners reads the socket tables in a /proc/net directory.
func readListeners(dir fs.FS) map[string][]netip.AddrPort {
	found := map[string][]netip.AddrPort{}
	// A UDP socket that is bound but not connected is in the state CLOSE.
	for table, state := range map[string]int{"tcp": unix.BPF_TCP_LISTEN, "udp": unix.BPF_TCP_CLOSE} {
		v4, err4 := readSocketTable(dir, table, state)
		v6, err6 := readSocketTable(dir, table+"6", state)
		if err4 == nil && (err6 == nil || errors.Is(err6, fs.ErrNotExist)) { // the kernel may lack IPv6
			all := slices.Concat(v4, v6)
			slices.SortFunc(all, netip.AddrPort.Compare)
			found[strings.ToUpper(table)] = slices.Compact(all)
		}
	}
	return found
}

// readSocketTable returns the local addresses of the sockets in the given state.
func readSocketTable(dir fs.FS, name string, state int) (found []netip.AddrPort, err error) {
	table, err := dir.Open(name)
	if err != nil {
		return nil, err
	}
	defer table.Close()
	rows, want := bufio.NewScanner(table), fmt.Sprintf("%02X", state)
	rows.Scan() // skip the header line
	for n := 0; rows.Scan(); n++ {
		switch fields := strings.Fields(rows.Text()); {
		case n == maxSockets || len(fields) < 4:
			return nil, fmt.Errorf("socket table %s is too long or malformed", name)
		case fields[3] == want:
			if addr := parseSocketAddress(fields[1]); addr.IsValid() {
				found = append(found, addr)
			}
		case state == unix.BPF_TCP_LISTEN && (fields[3] == "01" || fields[3] == "06"):
			// Stop early: the kernel lists all listeners before connections in ESTABLISHED (01) or TIME_WAIT (06).
			return found, nil
		}
	}
	return found, rows.Err()
}

// parseSocketAddress parses hexadecimal ADDRESS:PORT, where the address consists of 32-bit words in host byte order. It
// returns an invalid address on error.
func parseSocketAddress(text string) netip.AddrPort {
	hexIP, hexPort, _ := strings.Cut(text, ":")
	ip, ipErr := hex.DecodeString(hexIP)
	port, portErr := strconv.ParseUint(hexPort, 16, 16)
	if ipErr != nil || portErr != nil || len(ip)%4 != 0 {
		return netip.AddrPort{}
	}
	for word := range slices.Chunk(ip, 4) {
		binary.NativeEndian.PutUint32(word, binary.BigEndian.Uint32(word))
	}
	addr, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(addr.Unmap(), uint16(port))
}
