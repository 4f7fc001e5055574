package corefile

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"strings"

	"github.com/miekg/dns"
)

// Forward configures the upstream servers of some zones.
type Forward struct {
	From, Except  Zones
	Servers       []Server
	Policy        string // random, round_robin, sequential, or "" if unspecified
	ForceTCP      bool
	TLSServerName string
	MaxConcurrent uint32 // 0 means no limit
	Failover      []int  // response codes after which the next server is tried
}

// Server is an upstream server.
type Server struct {
	Addr netip.AddrPort
	TLS  bool
}

// ResolvConf stands for the servers in the node's resolv.conf.
var ResolvConf = Server{}

// maxServers is CoreDNS's limit.
const maxServers = 15

func (b *Block) parseForward(d *directive) (err error) {
	if err := d.wantArgs(2, 1+maxServers); err != nil {
		return err
	}
	var f Forward
	if f.From, err = parseZones(d.args[:1], nil); err != nil {
		return err
	}
	for _, word := range d.args[1:] {
		server, err := parseServer(word)
		if err != nil {
			return err
		}
		f.Servers = append(f.Servers, server)
	}
	err = d.each(f.parseOption)
	b.Forwards = append(b.Forwards, f)
	return err
}

func parseServer(word string) (Server, error) {
	if word == "/etc/resolv.conf" {
		return ResolvConf, nil
	}
	text, tls := strings.CutPrefix(strings.TrimPrefix(word, "dns://"), "tls://")
	if at, err := netip.ParseAddrPort(text); err == nil {
		return Server{at, tls}, nil
	}
	addr, err := netip.ParseAddr(text)
	switch {
	case err != nil:
		return Server{}, fmt.Errorf("%.64q is not supported; want an IP address or /etc/resolv.conf", word)
	case tls:
		return Server{netip.AddrPortFrom(addr, 853), true}, nil
	}
	return Server{netip.AddrPortFrom(addr, 53), false}, nil
}

func (f *Forward) parseOption(o *directive) (err error) {
	switch o.name {
	case "except":
		zones, err := parseZones(o.args, nil)
		f.Except = append(f.Except, zones...)
		return cmp.Or(err, o.wantArgs(1, math.MaxInt))
	case "policy":
		f.Policy, err = o.text(), oneOf(o.text(), "random", "round_robin", "sequential")
	case "force_tcp":
		f.ForceTCP, err = true, o.wantArgs(0, 0)
	case "tls_servername":
		f.TLSServerName, err = o.text(), o.wantArgs(1, 1)
	case "max_concurrent":
		f.MaxConcurrent, err = number(o.text(), 0, math.MaxInt32)
	case "failover":
		for _, name := range o.args {
			rcode := dns.StringToRcode[strings.ToUpper(name)]
			if rcode == dns.RcodeSuccess {
				return fmt.Errorf("%.64q is not the response code of an error", name)
			}
			f.Failover = append(f.Failover, rcode)
		}
	// The rest tune CoreDNS's connections, and change no response.
	case "prefer_udp":
		err = o.wantArgs(0, 0)
	case "max_fails":
		_, err = number(o.text(), 0, math.MaxInt32)
	case "expire", "health_check":
		_, err = duration(strings.TrimSuffix(o.text(), " no_rec"))
	default:
		err = errUnsupported
	}
	return err
}
