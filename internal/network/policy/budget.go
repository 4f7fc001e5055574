package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	networking "k8s.io/api/networking/v1"
)

// namespaceBudget limits a namespace's total policy cost to this multiple of the per-policy limits. All namespaces
// share one table, so a slow update for one namespace delays the others.
const namespaceBudget = 5

var errOverBudget = fmt.Errorf("this policy and the older policies in its namespace together need more than %d packet filter rules, %d sets or %d selectors",
	namespaceBudget*maxRules, namespaceBudget*maxSets, namespaceBudget*maxSelectors)

// cost counts the rules, sets and selectors that a policy uses.
type cost struct{ rules, sets, selectors int }

func (c cost) plus(o cost) cost {
	return cost{c.rules + o.rules, c.sets + o.sets, c.selectors + o.selectors}
}

func (c cost) withinBudget() bool {
	return c.rules <= namespaceBudget*maxRules && c.sets <= namespaceBudget*maxSets && c.selectors <= namespaceBudget*maxSelectors
}

// admit decides which policies of a namespace take effect, oldest first. A policy over the budget allows no traffic.
func (m *Model) admit(namespace string) {
	before, now := m.policies[namespace], map[string]*policy{}
	var used cost
	for _, p := range slices.SortedFunc(maps.Values(m.compiled[namespace]), func(a, b *policy) int {
		return cmp.Or(a.object.CreationTimestamp.Compare(b.object.CreationTimestamp.Time), strings.Compare(a.name, b.name))
	}) {
		name := p.object.Name
		switch old := before[name]; {
		case used.plus(p.cost).withinBudget():
			now[name], used = p, used.plus(p.cost)
		case old != nil && old != p && old.object == p.object: // already rejected; do not report it again
			now[name] = old
		default:
			now[name], m.overBudget = denyAll(p.object), append(m.overBudget, p.object)
		}
	}
	if m.policies[namespace] = now; len(now) == 0 {
		delete(m.policies, namespace)
		delete(m.compiled, namespace)
	}
}

// takeOverBudget returns and clears the list of policies that were rejected for exceeding their namespace's budget.
func (m *Model) takeOverBudget() []*networking.NetworkPolicy {
	all := m.overBudget
	m.overBudget = nil
	return all
}
