package corefile

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// Forward configures the upstream servers of some zones.
type Forward struct {
	From, Except  Zones
	Servers       []Server
	Policy        string // random, round_robin, sequential, or "" if unspecified
	ForceTCP      bool
	PreferUDP     bool // use UDP even if the client used TCP; ForceTCP overrides it
	TLSServerName string
	CAs           *x509.CertPool // nil means the host's
	MaxConcurrent uint32         // 0 means no limit
	MaxFails      uint32         // consecutive failed health checks that are tolerated; 0 disables the checks
	Failover      []int          // response codes after which the next server is tried
}

// Server is an upstream server.
type Server struct {
	Addr netip.AddrPort
	TLS  bool
	Name string // the name in its certificate, if it has its own
}

// ResolvConf stands for the servers in the node's resolv.conf.
var ResolvConf = Server{}

// These values are CoreDNS's.
const (
	maxServers      = 15
	defaultMaxFails = 2
)

func (b *Block) parseForward(d *directive, p *parser) (err error) {
	if err := d.wantArgs(2, 1+maxServers); err != nil {
		return err
	}
	f := Forward{MaxFails: defaultMaxFails}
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
	err = d.each(func(o *directive) error { return f.parseOption(o, p) })
	if f.TLSServerName != "" && slices.ContainsFunc(f.Servers, func(s Server) bool { return s.Name != "" }) {
		return errors.New("tls_servername cannot be combined with ADDRESS%NAME")
	}
	b.Forwards = append(b.Forwards, f)
	return err
}

// serverName matches the name in tls://ADDRESS%NAME:PORT.
var serverName = regexp.MustCompile(`%[^:\]]+`)

func parseServer(word string) (Server, error) {
	if word == "/etc/resolv.conf" {
		return ResolvConf, nil
	}
	text, tls := strings.CutPrefix(strings.TrimPrefix(word, "dns://"), "tls://")
	var name string
	if found := serverName.FindString(text); tls && found != "" {
		name, text = found[1:], strings.Replace(text, found, "", 1)
	}
	if at, err := netip.ParseAddrPort(text); err == nil {
		return Server{at, tls, name}, nil
	}
	addr, err := netip.ParseAddr(text)
	switch {
	case err != nil:
		return Server{}, fmt.Errorf("%.64q is not supported; want an IP address or /etc/resolv.conf", word)
	case tls:
		return Server{netip.AddrPortFrom(addr, 853), true, name}, nil
	}
	return Server{Addr: netip.AddrPortFrom(addr, 53)}, nil
}

func (f *Forward) parseOption(o *directive, p *parser) (err error) {
	switch o.name {
	case "except":
		zones, err := parseZones(o.args, nil)
		f.Except = append(f.Except, zones...)
		return cmp.Or(err, o.wantArgs(1, math.MaxInt))
	case "policy":
		f.Policy, err = o.text(), oneOf(o.text(), "random", "round_robin", "sequential")
	case "force_tcp":
		f.ForceTCP, err = true, o.wantArgs(0, 0)
	case "tls":
		f.CAs, err = p.parseCAs(o.text())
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
		err = o.wantArgs(1, math.MaxInt)
	case "prefer_udp":
		f.PreferUDP, err = true, o.wantArgs(0, 0)
	case "max_fails":
		f.MaxFails, err = number(o.text(), 0, math.MaxInt32)
	// The rest tune CoreDNS's connections, and change no response.
	case "expire", "health_check":
		o.unused = o.name
		_, err = duration(strings.TrimSuffix(o.text(), " no_rec"))
	default:
		err = errUnsupported
	}
	return err
}

// parseCAs returns the certificates in a key of the ConfigMap, or nil for "".
func (p *parser) parseCAs(file string) (*x509.CertPool, error) {
	if file != "" && p.cas[file] == nil {
		p.cas[file] = x509.NewCertPool()
		if key, ok := strings.CutPrefix(file, filesDir); !ok || !p.cas[file].AppendCertsFromPEM([]byte(strings.TrimPrefix(p.files[key], "\ufeff"))) {
			return nil, fmt.Errorf("%.64q is not supported; want %sKEY for a key of this ConfigMap with CA certificates", file, filesDir)
		}
	}
	return p.cas[file], nil
}
