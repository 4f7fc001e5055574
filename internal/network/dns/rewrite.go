package dns

import (
	"context"
	"fmt"
	"slices"

	"github.com/miekg/dns"

	"github.com/proa-project/proa/internal/kube/corefile"
)

// rewritten is a rule that has matched, with the query's name before and after it.
type rewritten struct {
	*corefile.Rewrite
	before, after string
}

// withRewrites applies the rules to a query in order, and to its response in reverse order.
func withRewrites(rules []corefile.Rewrite, next handler) handler {
	return func(ctx context.Context, q query) (*dns.Msg, error) {
		matched, err := rewriteQuestion(rules, &q.Question)
		if err != nil {
			return nil, err
		}
		m, err := next(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, r := range slices.Backward(matched) {
			for _, rr := range records(m) {
				r.editRecord(rr)
			}
		}
		return m, nil
	}
}

func rewriteQuestion(rules []corefile.Rewrite, q *dns.Question) (matched []rewritten, err error) {
	for i := range rules {
		r, before := &rules[i], dns.CanonicalName(q.Name)
		after, matches := r.Name.Apply(before)
		switch {
		case r.Field == "type" && q.Qtype == r.FromType:
			q.Qtype = r.ToType
		case !matches:
			continue
		case r.Field == "name":
			if _, ok := dns.IsDomainName(after); !ok {
				return nil, fmt.Errorf("a rewrite results in the invalid name %.255q", after)
			}
			q.Name = after
		}
		if matched = append(matched, rewritten{r, before, after}); !r.Continue {
			break
		}
	}
	return matched, nil
}

func (r rewritten) editRecord(rr dns.RR) {
	h := rr.Header()
	if r.Field == "ttl" {
		h.Ttl = min(max(h.Ttl, r.MinTTL), r.MaxTTL)
	}
	h.Name = r.restore(h.Name, r.Owners)
	if target := targetOf(rr); target != nil {
		*target = r.restore(*target, r.Targets)
	}
}

// restore maps a name in the response back to the client's view.
func (r rewritten) restore(name string, explicit []corefile.Substitution) string {
	for _, s := range slices.Backward(explicit) {
		name, _ = s.Apply(name)
	}
	switch {
	case r.Auto && r.Name.Kind == "suffix":
		name, _ = corefile.Substitution{Kind: "suffix", From: r.Name.To, To: r.Name.From}.Apply(name)
	case r.Auto && dns.IsSubDomain(r.after, name):
		name, _ = corefile.Substitution{Kind: "suffix", From: r.after, To: r.before}.Apply(name)
	}
	return name
}

// targetOf returns the field with the name that a record points to, or nil.
func targetOf(rr dns.RR) *string {
	switch rr := rr.(type) {
	case *dns.CNAME:
		return &rr.Target
	case *dns.DNAME:
		return &rr.Target
	case *dns.MX:
		return &rr.Mx
	case *dns.NAPTR:
		return &rr.Replacement
	case *dns.NS:
		return &rr.Ns
	case *dns.PTR:
		return &rr.Ptr
	case *dns.SOA:
		return &rr.Ns
	case *dns.SRV:
		return &rr.Target
	}
	return nil
}
