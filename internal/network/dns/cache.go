package dns

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/proa-project/proa/internal/kube/corefile"
)

const (
	// maxCached is the maximum number of cache entries. When the cache is full, a random entry is evicted.
	maxCached = 4096
	// maxCachedSize limits the uncompressed size of a cache entry, in bytes, because response sizes are untrusted.
	maxCachedSize = 8 << 10
	// emptyTTL is the TTL of a response without records, in seconds.
	emptyTTL = 5
)

// cacheKey holds everything in a query that the answer depends on.
type cacheKey struct {
	name          string // lower case in the cache
	qtype, qclass uint16
	flags
}

func keyOf(q query) cacheKey {
	return cacheKey{strings.ToLower(q.Name), q.Qtype, q.Qclass, q.flags}
}

// withCache sets the TTL of all records in a response to the time for which it is cached, as CoreDNS does.
func withCache(c *corefile.Cache, answers *answerCache, next handler) handler {
	return func(ctx context.Context, q query) (*dns.Msg, error) {
		if !c.Zones.Contain(q.Name) {
			return next(ctx, q)
		}
		// A query without RD may get a cached answer. Its own response may be only a referral, so that is not cached.
		key := keyOf(q)
		key.noRecursion = false
		if m, ok := answers.get(key, time.Now(), c.KeepTTL); ok {
			return m, nil
		}
		m, err := next(ctx, q)
		if err != nil {
			return nil, err
		}
		m.AuthenticatedData = m.AuthenticatedData && (q.wantsAD || q.dnssec) // RFC 6840, section 5.8
		ttl, cacheable := lifetime(c, q.Name, m)
		for _, rr := range records(m) {
			rr.Header().Ttl = ttl
		}
		if cacheable && !m.Truncated && !q.noRecursion {
			answers.put(key, m, time.Now(), time.Duration(ttl)*time.Second)
		}
		return m, nil
	}
}

type cachedAnswer struct {
	answer        *dns.Msg
	since, expiry time.Time
}

// answerCache caches the responses of all server blocks.
type answerCache struct {
	mu      sync.Mutex
	entries map[cacheKey]cachedAnswer
}

func newAnswers() *answerCache { return &answerCache{entries: map[cacheKey]cachedAnswer{}} }

// get returns a copy of the cached response, with its TTLs reduced by the entry's age unless keepTTL is set.
func (c *answerCache) get(k cacheKey, now time.Time, keepTTL bool) (*dns.Msg, bool) {
	c.mu.Lock()
	e, ok := c.entries[k]
	if ok && (!now.Before(e.expiry) || !now.Round(0).Before(e.expiry)) { // only the wall clock counts a suspend
		delete(c.entries, k)
		ok = false
	}
	c.mu.Unlock()
	if !ok {
		return nil, false
	}
	m := e.answer.Copy()
	if keepTTL {
		return m, true
	}
	age := uint32(now.Sub(e.since) / time.Second)
	for _, rr := range records(m) {
		h := rr.Header()
		h.Ttl -= min(age, h.Ttl)
	}
	return m, true
}

func (c *answerCache) put(k cacheKey, m *dns.Msg, now time.Time, life time.Duration) {
	if life <= 0 || m.Len() > maxCachedSize {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, have := c.entries[k]; !have && len(c.entries) >= maxCached {
		for other := range c.entries { // evict an arbitrary entry
			delete(c.entries, other)
			break
		}
	}
	c.entries[k] = cachedAnswer{m.Copy(), now, now.Add(life)}
}

// lifetime returns a response's TTL in seconds, and whether it may be cached.
func lifetime(c *corefile.Cache, name string, m *dns.Msg) (ttl uint32, cacheable bool) {
	ttl = emptyTTL
	for i, rr := range records(m) {
		if i == 0 || rr.Header().Ttl < ttl {
			ttl = rr.Header().Ttl
		}
	}
	switch class := classOf(m); {
	case class == "success":
		return min(max(ttl, c.Success.Min), c.Success.Max), !c.Success.Disabled.Contain(name)
	case class == "denial":
		return min(max(ttl, c.Denial.Min), c.Denial.Max), hasSOA(m) && !c.Denial.Disabled.Contain(name) // RFC 2308, section 5
	case m.Rcode == dns.RcodeServerFailure:
		return c.ServFail, !c.Denial.Disabled.Contain(name)
	}
	return ttl, false
}

// classOf returns a response's class as a Corefile names it.
func classOf(m *dns.Msg) string {
	switch {
	case m.Rcode == dns.RcodeNameError, m.Rcode == dns.RcodeSuccess && len(m.Answer) == 0 && hasSOA(m):
		return "denial"
	case m.Rcode == dns.RcodeSuccess:
		return "success"
	}
	return "error"
}

func hasSOA(m *dns.Msg) bool {
	return slices.ContainsFunc(m.Ns, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeSOA })
}

func records(m *dns.Msg) []dns.RR { return slices.Concat(m.Answer, m.Ns, m.Extra) }
