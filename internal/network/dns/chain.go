package dns

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/miekg/dns"

	"github.com/proa-project/proa/internal/kube/corefile"
)

// query is a question on its way through the plugins.
type query struct {
	dns.Question
	flags
	tcp     bool // whether the client used TCP
	noWait  bool // fail with errMustWait instead of waiting
	aliases int  // number of ExternalName Services that led to this question
}

// flags are the bits of a query that an upstream server gets too.
type flags struct {
	dnssec      bool // DO
	noCheck     bool // CD
	wantsAD     bool // AD: the client asks whether the answer was validated (RFC 6840, section 5.7)
	noRecursion bool // RD is clear
}

func queryFlags(m *dns.Msg) flags {
	edns := m.IsEdns0()
	return flags{
		dnssec: edns != nil && edns.Do(), noCheck: m.CheckingDisabled, wantsAD: m.AuthenticatedData, noRecursion: !m.RecursionDesired,
	}
}

// handler returns a response that the caller may modify. An error results in SERVFAIL.
type handler func(context.Context, query) (*dns.Msg, error)

// block is a server block with its chain of plugins.
type block struct {
	*corefile.Block
	handle handler
}

// blocks is a loaded Corefile, by zone.
type blocks map[string]*block

var errNoPlugin = errors.New("no plugin of the server block serves the name")

// newBlocks chains each block's plugins, from the last to the first. The blocks share a new, empty cache.
func (s *Server) newBlocks(parsed []*corefile.Block) blocks {
	all, answers := blocks{}, newAnswers()
	for _, b := range parsed {
		next := func(context.Context, query) (*dns.Msg, error) { return nil, errNoPlugin }
		for _, f := range slices.Backward(b.Forwards) {
			next = s.withForward(f, next)
		}
		if b.Kubernetes != nil {
			next = s.withKubernetes(b.Kubernetes, all, next)
		}
		if b.Hosts != nil {
			next = withHosts(b.Hosts, next)
		}
		next = withRewrites(b.Rewrites, next)
		if b.Cache != nil {
			next = withCache(b.Cache, answers, next)
		}
		for _, zone := range b.Zones {
			all[zone] = &block{b, next}
		}
	}
	return all
}

// find returns the block with the longest zone that contains the name, or nil.
func (all blocks) find(name string) *block {
	name = dns.CanonicalName(name)
	for start, end := 0, false; !end; start, end = dns.NextLabel(name, start) {
		if b := all[name[start:]]; b != nil {
			return b
		}
	}
	return all["."]
}

// resolve passes a query through its server block. It returns nil for errMustWait.
func (s *Server) resolve(ctx context.Context, all blocks, q query) *dns.Msg {
	b := all.find(q.Name)
	if b == nil {
		return withRcode(dns.RcodeRefused)
	}
	m, err := b.handle(ctx, q)
	if errors.Is(err, errMustWait) {
		return nil
	}
	if err != nil {
		if b.Errors {
			s.errorLog.Do(func() {
				s.log.Info("Failed to resolve a name", "name", q.Name, "type", dns.Type(q.Qtype).String(), "err", err)
			})
		}
		return withRcode(dns.RcodeServerFailure)
	}
	if b.LoadBalance {
		shuffle(m.Answer)
	}
	return m
}

func withRcode(rcode int) *dns.Msg { return &dns.Msg{MsgHdr: dns.MsgHdr{Rcode: rcode}} }

// shuffle changes the order of the last set of records, because many clients take the first address. The CNAME records
// that lead to them stay in front.
func shuffle(records []dns.RR) {
	first := len(records)
	for first > 0 && records[first-1].Header().Rrtype != dns.TypeCNAME {
		first--
	}
	rest := records[first:]
	rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
}
