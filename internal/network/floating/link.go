package floating

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/network/nft"
)

// link is the interface whose subnet has the floating IP.
type link struct {
	index int
	name  string
	mac   mac
	own   netip.Prefix // the host's permanent address there, with the subnet's length
}

// hostAddress is an address of this host.
type hostAddress struct {
	netip.Prefix
	link int
	// floats is set if the address is as assign leaves it.
	floats bool
	// unstable is set if other hosts must not rely on the address.
	unstable bool
}

func readAddresses(like netip.Addr) ([]hostAddress, error) {
	family := netlink.FAMILY_V4
	if like.Is6() {
		family = netlink.FAMILY_V6
	}
	all, err := netdump.Consistent(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, family) })
	if err != nil {
		return nil, fmt.Errorf("list the host's addresses: %w", err)
	}

	addrs := make([]hostAddress, len(all))
	for i, a := range all {
		addr, _ := netip.AddrFromSlice(a.IP)
		bits, _ := a.Mask.Size()
		prefix := netip.PrefixFrom(addr.Unmap(), bits)
		addrs[i] = hostAddress{
			Prefix:   prefix,
			link:     a.LinkIndex,
			floats:   prefix.IsSingleIP() && a.PreferedLft == 0 && a.Flags&unix.IFA_F_PERMANENT == 0,
			unstable: like.Is6() && a.Flags&(unix.IFA_F_TEMPORARY|unix.IFA_F_TENTATIVE) != 0,
		}
	}
	return addrs, nil
}

// chooseAddress returns the host's address in the floating IP's subnet, and whether the host has the floating IP.
func chooseAddress(floating, bind netip.Addr, all []hostAddress) (own hostAddress, held bool, err error) {
	var subnets []string
	for _, a := range all {
		switch {
		case a.Addr() == floating && a.floats:
			held = true
		case a.Addr() == floating:
			return own, false, errors.New("it is a permanent address of this host: choose an unused one in the same subnet")
		case !a.Addr().IsGlobalUnicast() || a.IsSingleIP() || a.unstable:
		case !a.Contains(floating):
			subnets = slices.Compact(append(subnets, a.Masked().String()))
		case !own.IsValid() || a.Addr() == bind:
			own = a
		}
	}

	if !own.IsValid() {
		examples := cmp.Or(strings.Join(subnets[:min(len(subnets), 4)], ", "), "it has none of that IP family")
		return own, held, fmt.Errorf("it is in none of this host's subnets (%s)", examples)
	}
	switch subnet := nft.RangeOf(own.Masked()); {
	case bind.IsValid() && own.Addr() != bind:
		err = fmt.Errorf("it is not in the subnet of --bind-address %s", bind)
	case floating == subnet.First || (floating.Is4() && floating == subnet.Last):
		err = fmt.Errorf("it is reserved in the subnet %s", own.Masked())
	}
	return own, held, err
}

// findLink returns the floating IP's link, and whether the host has that address.
func findLink(floating, bind netip.Addr) (l link, held bool, err error) {
	all, err := readAddresses(floating)
	if err != nil {
		return l, false, err
	}
	own, held, err := chooseAddress(floating, bind, all)
	if err != nil {
		return l, held, err
	}
	device, err := netlink.LinkByIndex(own.link)
	if err != nil {
		return l, held, fmt.Errorf("read the interface of %s: %w", own.Addr(), err)
	}

	attrs := device.Attrs()
	switch {
	case len(attrs.HardwareAddr) != len(mac{}) || attrs.RawFlags&unix.IFF_NOARP != 0:
		return l, held, fmt.Errorf("it is in the subnet of %s, which is not a layer 2 network", attrs.Name)
	case attrs.Flags&net.FlagUp == 0:
		return l, held, fmt.Errorf("its interface %s is down", attrs.Name)
	}
	return link{index: attrs.Index, name: attrs.Name, mac: mac(attrs.HardwareAddr), own: own.Prefix}, held, nil
}

// assign adds the address to the link, or renews it. As a deprecated address without a subnet, it is never chosen as the
// source of the host's own connections.
func assign(l link, addr netip.Addr, lifetime time.Duration) error {
	a := &netlink.Addr{IPNet: hostNet(addr), ValidLft: int(lifetime.Seconds()), Flags: unix.IFA_F_NOPREFIXROUTE}
	if addr.Is6() {
		a.Flags |= unix.IFA_F_NODAD
	}
	if err := netlink.AddrReplace(deviceOf(l.index), a); err != nil {
		return fmt.Errorf("add it to %s: %w", l.name, err)
	}
	return nil
}

// unassign removes the address from the host, unless somebody else has configured it.
func unassign(addr netip.Addr) error {
	all, err := readAddresses(addr)
	for _, a := range all {
		if a.Addr() != addr || !a.floats {
			continue
		}
		failed := netlink.AddrDel(deviceOf(a.link), &netlink.Addr{IPNet: hostNet(addr)})
		if failed != nil && !errors.Is(failed, unix.EADDRNOTAVAIL) {
			err = fmt.Errorf("remove the floating IP %s: %w", addr, failed)
		}
	}
	return err
}

func deviceOf(index int) netlink.Link { return &netlink.Device{Index: index} }

func hostNet(addr netip.Addr) *net.IPNet {
	return &net.IPNet{IP: addr.AsSlice(), Mask: net.CIDRMask(addr.BitLen(), addr.BitLen())}
}
