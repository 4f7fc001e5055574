// Package corefile parses the subset of CoreDNS's configuration that the built-in DNS server implements. Anything else
// is an error that names the line and the key. The API server uses it to validate the ConfigMap, and each node to load it.
package corefile

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/proa-project/proa/internal/sys/pattern"
)

// Block is a server block. A query goes to the block with the longest matching zone, and through its plugins in the
// order of these fields.
type Block struct {
	Zones       Zones
	Errors      bool
	Logs        []Log
	LoadBalance bool
	Cache       *Cache
	Rewrites    []Rewrite
	Hosts       *Hosts
	Kubernetes  *Kubernetes
	Forwards    []Forward

	// Unused lists the keys that are accepted but have no effect, with their lines. Users must be warned of them.
	Unused []string
}

// Kubernetes configures the names of Services and pods.
type Kubernetes struct {
	Zones       Zones
	Fallthrough Zones // where a name that does not exist goes to the next plugin
	Pods        bool  // whether to serve ADDRESS.NAMESPACE.pod
	TTL         uint32
}

// maxSize limits the Corefile, and also the hosts files together, counted once for each use.
const maxSize = 1 << 20

// parser holds the state that a Corefile's server blocks share.
type parser struct {
	files      map[string]string
	hostsBytes int
	patterns   pattern.Budget
	served     map[string]bool
	cas        map[string]*x509.CertPool // by file
}

// Parse parses the Corefile among the files below /etc/coredns, which Files returns.
func Parse(data map[string]string) (blocks []*Block, err error) {
	if len(data[Key]) > maxSize {
		return nil, errors.New("the Corefile is larger than 1 MiB")
	}
	expanded, err := expandImports(data)
	if err != nil {
		return nil, err
	}
	file, err := parseSyntax(expanded.out)
	if err != nil {
		return nil, err
	}
	if len(file.body) == 0 {
		return nil, errors.New("there is no server block")
	}
	p := parser{files: data, patterns: pattern.Default, served: map[string]bool{}, cas: map[string]*x509.CertPool{}}
	err = file.each(func(d *directive) error {
		b, err := p.block(d)
		blocks = append(blocks, b)
		return err
	})
	return blocks, err
}

func (p *parser) block(d *directive) (b *Block, err error) {
	b = &Block{}
	keys := strings.Fields(strings.ReplaceAll(d.name+" "+d.text(), ",", " "))
	if b.Zones, err = parseZones(keys, root); err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	err = d.each(func(d *directive) error {
		if seen[d.name] && oneOf(d.name, "log", "rewrite", "forward", "reload", "loadbalance") != nil {
			return errors.New("can only be used once per server block")
		}
		seen[d.name] = true
		return p.plugin(b, d)
	})
	if err == nil {
		err = p.claimZones(b.Zones)
	}
	b.Unused = d.allUnused()
	return b, err
}

// claimZones rejects the zones of a server block if an earlier block has one of them.
func (p *parser) claimZones(zones Zones) error {
	for _, zone := range zones {
		if p.served[zone] {
			return fmt.Errorf("the zone %q already has a server block", zone)
		}
		p.served[zone] = true
	}
	return nil
}

func (p *parser) plugin(b *Block, d *directive) error {
	noOptions := d.each(func(*directive) error { return errUnsupported })
	switch d.name {
	case "errors":
		b.Errors = true
		return cmp.Or(oneOf(cmp.Or(d.text(), "stdout"), "stdout"), noOptions)
	case "log":
		return b.parseLog(d)
	case "loadbalance":
		b.LoadBalance = true
		return cmp.Or(oneOf(cmp.Or(d.text(), "round_robin"), "round_robin"), noOptions)
	case "cache":
		return b.parseCache(d)
	case "rewrite":
		return b.parseRewrite(d, p)
	case "hosts":
		return b.parseHosts(d, p)
	case "kubernetes":
		return b.parseKubernetes(d)
	case "forward":
		return b.parseForward(d, p)
	case "reload": // every change applies immediately
		return cmp.Or(d.wantArgs(0, 2), d.wantDurations(), noOptions)
	// The rest manage CoreDNS's process, and change no response.
	case "health":
		return cmp.Or(unusedEndpoint(d, "8080"), d.each(func(o *directive) error {
			return cmp.Or(oneOf(o.name, "lameduck"), o.wantArgs(1, 1), o.wantDurations())
		}))
	case "ready":
		return cmp.Or(unusedEndpoint(d, "8181"), noOptions)
	case "prometheus":
		return cmp.Or(unusedEndpoint(d, "9153"), noOptions)
	case "loop", "debug":
		d.unused = d.name
		return cmp.Or(d.wantArgs(0, 0), noOptions)
	}
	return errors.New("the plugin is not supported")
}

// unusedEndpoint accepts an HTTP endpoint only at the port that stock Corefiles have. Whoever chooses another one needs it.
func unusedEndpoint(d *directive, port string) error {
	if d.unused = d.name; len(d.args) > 0 && !strings.HasSuffix(d.text(), ":"+port) {
		return fmt.Errorf("%.64q is not supported: the built-in DNS server has no HTTP endpoints", d.text())
	}
	return d.wantArgs(0, 1)
}

func (b *Block) parseKubernetes(d *directive) (err error) {
	k := &Kubernetes{TTL: 5}
	if k.Zones, err = parseZones(d.args, b.Zones); err != nil {
		return err
	}
	if k.Domain() == "" {
		return errors.New("needs a cluster domain, such as cluster.local")
	}
	b.Kubernetes = k
	return d.each(func(o *directive) (err error) {
		switch o.name {
		case "pods":
			k.Pods, err = o.text() == "insecure", oneOf(o.text(), "insecure", "disabled")
		case "fallthrough":
			k.Fallthrough, err = parseZones(o.args, root)
		case "ttl":
			k.TTL, err = number(o.text(), 0, 3600)
		default:
			err = errUnsupported
		}
		return err
	})
}

// Domain returns the zone to which reverse queries point, without its trailing dot.
func (k *Kubernetes) Domain() string {
	for _, zone := range k.Zones {
		if !IsReverse(zone) {
			return strings.TrimSuffix(zone, ".")
		}
	}
	return ""
}

// IsReverse reports whether a name is in a reverse zone.
func IsReverse(name string) bool { return Zones{"in-addr.arpa.", "ip6.arpa."}.Contain(name) }
