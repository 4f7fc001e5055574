// Package corefile parses the subset of CoreDNS's configuration that the built-in DNS server implements. Anything else
// is an error that names the line and the key. The API server uses it to validate the ConfigMap, and each node to load it.
package corefile

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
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
	served     map[string]bool
}

// Parse parses the Corefile in a ConfigMap's data. The other keys are the files in /etc/coredns.
func Parse(data map[string]string) (blocks []*Block, err error) {
	if len(data[Key]) > maxSize {
		return nil, errors.New("the Corefile is larger than 1 MiB")
	}
	file, err := parseSyntax(data[Key])
	if err != nil {
		return nil, err
	}
	if len(file.body) == 0 {
		return nil, errors.New("there is no server block")
	}
	p := parser{files: data, served: map[string]bool{}}
	err = file.each(func(d *directive) error {
		b, err := p.block(d)
		blocks = append(blocks, b)
		return err
	})
	return blocks, err
}

func (p *parser) block(d *directive) (b *Block, err error) {
	if d.name == "import" {
		return nil, errUnsupported
	}
	b = &Block{}
	if b.Zones, err = parseZones(strings.Fields(strings.ReplaceAll(d.name+" "+d.text(), ",", " ")), root); err != nil {
		return nil, err
	}
	for _, zone := range b.Zones {
		if p.served[zone] {
			return nil, fmt.Errorf("the zone %q already has a server block", zone)
		}
		p.served[zone] = true
	}
	seen := map[string]bool{}
	return b, d.each(func(d *directive) error {
		if seen[d.name] && oneOf(d.name, "log", "rewrite", "forward", "reload", "loadbalance") != nil {
			return errors.New("can only be used once per server block")
		}
		seen[d.name] = true
		return p.plugin(b, d)
	})
}

func (p *parser) plugin(b *Block, d *directive) error {
	noOptions := d.each(func(*directive) error { return errUnsupported })
	switch d.name {
	case "errors":
		b.Errors = true
		return cmp.Or(d.wantArgs(0, 1), noOptions)
	case "log":
		return b.parseLog(d)
	case "loadbalance":
		b.LoadBalance = true
		return cmp.Or(oneOf(cmp.Or(d.text(), "round_robin"), "round_robin"), noOptions)
	case "cache":
		return b.parseCache(d)
	case "rewrite":
		return b.parseRewrite(d)
	case "hosts":
		return b.parseHosts(d, p)
	case "kubernetes":
		return b.parseKubernetes(d)
	case "forward":
		return b.parseForward(d)
	// The rest manage CoreDNS's process, and change no response.
	case "health":
		return cmp.Or(d.wantArgs(0, 1), d.each(func(o *directive) error { return oneOf(o.name, "lameduck") }))
	case "ready", "prometheus":
		return cmp.Or(d.wantArgs(0, 1), noOptions)
	case "reload":
		return cmp.Or(d.wantArgs(0, 2), noOptions)
	case "loop", "debug":
		return cmp.Or(d.wantArgs(0, 0), noOptions)
	}
	return errors.New("the plugin is not supported")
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
