package scheduler

import "slices"

// topology assigns an index to each domain of a topology key, that is, to each value of that node label. Per-domain
// counts can then be slices, which are much faster than maps.
type topology struct {
	key     string
	domains map[string]int // domain number by label value
	ofNodes []int32        // domain number by node.index
}

// maxTopologies limits the number of cached topology keys, to bound memory.
const maxTopologies = 1024

// noDomain stands for a node without the label.
const noDomain = -1

// topology returns the topology of a key, and numbers its domains on first use.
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

// domainOf returns the number of the domain that a node is in.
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

// updateDomains computes the node's domains again after its labels have changed. Numbers of former domains are not
// reused. If most numbers are unused, all topologies are dropped and numbered again when they are needed.
func (c *Cluster) updateDomains(n *node) {
	for _, t := range c.topologies {
		t.update(n)
		if len(t.domains) > 2*len(c.nodes)+minFeasibleNodes {
			clear(c.topologies)
			return
		}
	}
}

// domainCounts has a number for each domain of a topology.
type domainCounts struct {
	*topology
	counts []int64
}

// add changes the count of the domain that a node is in. It returns false if the node is in none.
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

// at returns the count of the domain that a node is in.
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

// countsFor returns the counts for a topology key, and appends them to all if there are none yet.
func (c *Cluster) countsFor(all []domainCounts, key string) ([]domainCounts, *domainCounts) {
	for i := range all {
		if all[i].key == key {
			return all, &all[i]
		}
	}
	all = append(all, domainCounts{topology: c.topology(key)})
	return all, &all[len(all)-1]
}
