package corefile

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// Hosts holds static names.
type Hosts struct {
	Zones       Zones
	Fallthrough Zones // where an unknown name goes to the next plugin
	// PassOtherTypes extends Fallthrough to the queries for a known name that do not ask for an address.
	PassOtherTypes bool
	TTL            uint32
	NoReverse      bool
	Addrs          map[string][]netip.Addr // by canonical name
	Names          map[netip.Addr][]string
}

// Lookup returns the addresses of a canonical name. A wildcard stands for one label, and applies to each IP family of
// which the name has no address.
func (h *Hosts) Lookup(name string) []netip.Addr {
	own := h.Addrs[name]
	has := map[int]bool{}
	for _, addr := range own {
		has[addr.BitLen()] = true
	}
	if parent, last := dns.NextLabel(name, 0); !last {
		return append(slices.DeleteFunc(slices.Clone(h.Addrs["*."+name[parent:]]), func(a netip.Addr) bool { return has[a.BitLen()] }), own...)
	}
	return own
}

func (b *Block) parseHosts(d *directive, p *parser) (err error) {
	h := &Hosts{Zones: b.Zones, TTL: 3600, Addrs: map[string][]netip.Addr{}, Names: map[netip.Addr][]string{}}
	b.Hosts = h
	if len(d.args) > 0 {
		if h.Zones, err = parseZones(d.args[1:], b.Zones); err != nil {
			return err
		}
		text, err := p.hostsFile(d.args[0])
		if err != nil {
			return err
		}
		if text == "" && d.args[0] != "/dev/null" {
			d.unused = fmt.Sprintf("the missing or empty file %.64q", d.args[0])
		}
		for line := range strings.Lines(text) {
			line, _, _ = strings.Cut(line, "#")
			if words := strings.Fields(line); len(words) > 0 {
				if err := h.add(words[0], words[1:]); err != nil {
					return fmt.Errorf("%.64q in %.64q: %w", words[0], d.args[0], err)
				}
			}
		}
	}
	if err := d.each(h.parseOption); err != nil {
		return err
	}
	if h.PassOtherTypes && len(h.Fallthrough) == 0 {
		return errors.New("fallthrough_unsupported requires fallthrough")
	}
	return nil
}

// hostsFile returns a file as a CoreDNS pod would see it. The host's files are never read. Many Corefiles name a file
// that does not exist, because the zones can only follow a file name.
func (p *parser) hostsFile(name string) (string, error) {
	key, inConfigMap := strings.CutPrefix(name, filesDir)
	switch {
	case inConfigMap && !strings.Contains(strings.TrimPrefix(key, customDir), "/"):
		if p.hostsBytes += len(p.files[key]); p.hostsBytes > maxSize {
			return "", errors.New("the hosts files of all server blocks are larger than 1 MiB")
		}
		return strings.TrimPrefix(p.files[key], "\ufeff"), nil
	case name == "/etc/hosts", name == "/dev/null", !path.IsAbs(name):
		return "", nil
	}
	return "", fmt.Errorf("%.64q is not supported; want /etc/coredns/KEY for a key of this ConfigMap", name)
}

func (h *Hosts) parseOption(o *directive) (err error) {
	switch o.name {
	case "fallthrough":
		h.Fallthrough, err = parseZones(o.args, root)
	case "fallthrough_unsupported":
		h.PassOtherTypes, err = true, o.wantArgs(0, 0)
	case "no_reverse":
		h.NoReverse, err = true, o.wantArgs(0, 0)
	case "ttl":
		h.TTL, err = number(o.text(), 1, 65535)
	case "reload": // every change applies immediately
		_, err = duration(o.text())
	default:
		err = cmp.Or(h.add(o.name, o.args), o.wantArgs(1, maxSize))
	}
	return err
}

func (h *Hosts) add(address string, names []string) error {
	addr, err := netip.ParseAddr(address)
	if err != nil {
		return errors.New("not an IP address")
	}
	addr = addr.Unmap().WithZone("")
	for _, name := range names {
		if _, ok := dns.IsDomainName(name); !ok {
			return fmt.Errorf("%.64q is not a domain name", name)
		}
		name = dns.CanonicalName(name)
		if h.Addrs[name] = append(h.Addrs[name], addr); !strings.HasPrefix(name, "*.") {
			h.Names[addr] = append(h.Names[addr], name)
		}
	}
	return nil
}
