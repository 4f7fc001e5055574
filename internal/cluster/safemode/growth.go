package safemode

import (
	"maps"
	"time"

	"github.com/proa-project/proa/internal/kube/contain"
)

// maxSuspects limits the number of tracked component and object pairs. Above it, observe discards the pairs that
// account for little of the memory growth.
const maxSuspects = 1000

// growth attributes the growth of the process's memory to the calls that were running meanwhile.
type growth struct {
	peak, total uint64 // bytes; total is the sum of all increases of peak
	shares      map[Suspect]share
}

type share struct {
	bytes uint64
	since time.Time // the start of the first call that was seen
}

// observe takes a sample: the resident bytes and the running calls.
func (g *growth) observe(resident uint64, calls []contain.Call, nameOf names) {
	if g.shares == nil || resident < g.peak/2 {
		*g = growth{peak: resident, shares: map[Suspect]share{}}
	}
	if resident <= g.peak {
		return
	}
	added := resident - g.peak
	g.peak, g.total = resident, g.total+added
	if len(g.shares) > maxSuspects {
		maps.DeleteFunc(g.shares, func(_ Suspect, s share) bool { return s.bytes < g.total/16 })
	}
	credited := map[Suspect]bool{} // count each suspect once, even if it has nested calls
	for _, call := range calls {
		suspect := Suspect{Component: nameOf(call.Component), Object: call.Object}
		if suspect.Component == "" || credited[suspect] {
			continue
		}
		credited[suspect] = true
		s, known := g.shares[suspect]
		if !known {
			s.since = call.Since
		}
		s.bytes += added
		g.shares[suspect] = s
	}
}

// suspect returns the component and object of the newest call that was running during most of the memory growth. Older
// calls, such as an image pull, are less likely causes, because they were already running without harm.
func (g *growth) suspect() (found Suspect) {
	var newest time.Time
	for suspect, s := range g.shares {
		if s.bytes > g.total/3*2 && s.since.After(newest) {
			found, newest = suspect, s.since
		}
	}
	return found
}
