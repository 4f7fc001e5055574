package podnet

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/vishvananda/netlink"
)

// ipv6Settings has a folder for each link of the machine, besides "all" and "default".
const ipv6Settings = "/proc/sys/net/ipv6/conf"

// CheckIPv6 returns an error if the kernel has no IPv6.
func CheckIPv6() error {
	if _, err := os.Stat(ipv6Settings); errors.Is(err, fs.ErrNotExist) {
		return errors.New("the kernel of this machine has no IPv6 (boot parameter ipv6.disable=1?): leave out the IPv6 ranges")
	}
	return nil
}

func setIPv6(link, setting, value string) error {
	f, err := os.OpenFile(filepath.Join(ipv6Settings, link, setting), os.O_WRONLY, 0) // without O_CREATE a missing file is ErrNotExist
	if err == nil {
		_, err = f.WriteString(value)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Errorf("set %s of %s to %s: %w", setting, link, value, err)
	}
	return nil
}

// ignoreRouters keeps a pod from telling the node new routes and addresses, which Linux accepts
// by default from any neighbour, also where pods have no IPv6 address.
func ignoreRouters(link string) error {
	if err := setIPv6(link, "accept_ra", "0"); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil // the kernel has no IPv6, or the link has gone
}

// enableIPv6 on a link of ours, also where it is off by default.
func enableIPv6(link string) error { return setIPv6(link, "disable_ipv6", "0") }

// forwardIPv6 makes the machine a router. Linux then ignores the router advertisements that
// may have given the machine its own address and default route, unless accept_ra is 2: links
// that listen to them now go on to do so.
func forwardIPv6() error {
	forwards, err := readIPv6("all", "forwarding")
	if err != nil || forwards == "1" {
		return err
	}
	links, err := os.ReadDir(ipv6Settings)
	if err != nil {
		return err
	}
	for _, l := range links {
		if l.Name() == "all" || l.Name() == "default" {
			continue
		}
		if accepts, err := readIPv6(l.Name(), "accept_ra"); err != nil || accepts != "1" {
			continue // a link that has gone since has no settings
		}
		if err := setIPv6(l.Name(), "accept_ra", "2"); err != nil {
			return err
		}
	}
	return setIPv6("all", "forwarding", "1")
}

func readIPv6(link, setting string) (string, error) {
	value, err := os.ReadFile(filepath.Join(ipv6Settings, link, setting))
	return strings.TrimSpace(string(value)), err
}

// preparePodLink6 makes the node's end of a pod's link ready for one of its addresses. No
// packet waits until the neighbour is found.
func preparePodLink6(link netlink.Link, a attachment, addr netip.Addr) error {
	if err := enableIPv6(a.Link); err != nil {
		return err
	}
	err := netlink.NeighSet(&netlink.Neigh{
		LinkIndex: link.Attrs().Index, State: netlink.NUD_PERMANENT, IP: addr.AsSlice(), HardwareAddr: hardwareAddr(a.Addr),
	})
	if err != nil {
		return fmt.Errorf("add the pod %s as a neighbour: %w", addr, err)
	}
	return nil
}
