package scheduler

import "slices"

// topology assigns an index to each domain of a topology key, that is, to each value of that node label. Per-domain
// counts can then be slices, which are much faster than maps.
type topology struct {
	key     string
	domains map[string]int // domain index by label value
	ofNodes []int32        // domain index by node.index
}

// maxTopologies limits the number of cached topology keys, to bound memory.
const maxTopologies = 1024

// noDomain is the domain index of a node that lacks the topology label.
const noDomain = -1

// topology returns the topology for a label key, building it on first use.
func (c *Cluster) topology(key string) *topology {
	if t, ok := c.topologies[key]; ok {
		return t
	}
	t := &topology{key: key, domains: map[string]int{}}
	c.topologies[key] = t
	for _, n := range c.nodes {
		t.update(n)
	}
	return t
}

// domainOf returns the index of a node's domain, or noDomain.
func (t *topology) domainOf(n *node) int { return int(t.ofNodes[n.index]) }

// update records the domain of a new or changed node.
func (t *topology) update(n *node) {
	if missing := n.index + 1 - len(t.ofNodes); missing > 0 {
		t.ofNodes = append(t.ofNodes, make([]int32, missing)...)
	}
	t.ofNodes[n.index] = int32(t.number(n))
}

// number returns the index of the node's domain, assigning a new index if necessary.
func (t *topology) number(n *node) int {
	if n.object == nil {
		return noDomain
	}
	value, ok := n.object.Labels[t.key]
	if !ok {
		return noDomain
	}
	domain, known := t.domains[value]
	if !known {
		domain = len(t.domains)
		t.domains[value] = domain
	}
	return domain
}

// updateDomains recomputes a node's domains after its labels change. Domain indexes are never reused, so once most are
// obsolete, all topologies are dropped and rebuilt on demand.
func (c *Cluster) updateDomains(n *node) {
	for _, t := range c.topologies {
		t.update(n)
		if len(t.domains) > 2*len(c.nodes)+minFeasibleNodes {
			clear(c.topologies)
			return
		}
	}
}

// domainCounts holds a counter for each domain of a topology.
type domainCounts struct {
	*topology
	counts []int64
}

// add adjusts the count of a node's domain. It returns false if the node has no domain.
func (d *domainCounts) add(n *node, change int64) bool {
	domain := d.domainOf(n)
	if domain == noDomain {
		return false
	}
	if domain >= len(d.counts) {
		d.counts = append(d.counts, make([]int64, max(len(d.domains), domain+1)-len(d.counts))...)
	}
	d.counts[domain] += change
	return true
}

// at returns the counter for node n's topology domain, or 0 if there is none.
func (d *domainCounts) at(n *node) int64 {
	if domain := d.domainOf(n); domain != noDomain && domain < len(d.counts) {
		return d.counts[domain]
	}
	return 0
}

func cloneCounts(all []domainCounts) []domainCounts {
	out := slices.Clone(all)
	for i := range out {
		out[i].counts = slices.Clone(out[i].counts)
	}
	return out
}

// countsFor finds the counts for a topology key in a slice, appending a new entry if needed. It returns the
// slice and the entry.
func (c *Cluster) countsFor(all []domainCounts, key string) ([]domainCounts, *domainCounts) {
	for i := range all {
		if all[i].key == key {
			return all, &all[i]
		}
	}
	all = append(all, domainCounts{topology: c.topology(key)})
	return all, &all[len(all)-1]
}
