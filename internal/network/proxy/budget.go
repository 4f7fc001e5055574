package proxy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/contain"
)

// Limits for all Services of a namespace.
const (
	namespacePorts         = 4 * maxPorts
	namespaceFrontends     = 2 * maxFrontends
	namespaceTargets       = 2 * maxTargets
	namespaceStickyTargets = 2 * maxStickyTargets
)

var errOverBudget = fmt.Errorf("the Service gets no traffic: it and the older Services in its namespace together exceed "+
	"%d ports, %d port and address combinations, or %d endpoints across all ports (%d with session affinity)",
	namespacePorts, namespaceFrontends, namespaceTargets, namespaceStickyTargets)

func (c cost) plus(o cost) cost {
	return cost{c.ports + o.ports, c.frontends + o.frontends, c.targets + o.targets, c.stickyTargets + o.stickyTargets}
}

func (c cost) withinBudget() bool {
	return c.ports <= namespacePorts && c.frontends <= namespaceFrontends &&
		c.targets <= namespaceTargets && c.stickyTargets <= namespaceStickyTargets
}

// budgets holds the costs of Services, by namespace and key.
type budgets map[string]map[string]*charge

type charge struct {
	key      string
	created  time.Time
	cost     cost
	rejected bool
}

// admit decides which Services of a namespace are compiled, oldest first. It returns the keys of those whose verdict has
// changed.
func (b budgets) admit(namespace string) (changed []string) {
	charges := slices.Collect(maps.Values(b[namespace]))
	if len(charges) == 0 {
		delete(b, namespace)
	}

	var total, used cost
	for _, c := range charges {
		total = total.plus(c.cost)
	}
	if !total.withinBudget() {
		slices.SortFunc(charges, func(a, b *charge) int { return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.key, b.key)) })
	}

	for _, c := range charges {
		rejected := !used.plus(c.cost).withinBudget()
		if !rejected {
			used = used.plus(c.cost)
		}
		if rejected != c.rejected {
			c.rejected, changed = rejected, append(changed, c.key)
		}
	}
	return changed
}

// updateBudgets records the costs of changed Services. It returns their keys, and those of the Services that are admitted
// or rejected as a result.
func (p *Proxy) updateBudgets(keys []string) []string {
	if p.budgets == nil {
		p.budgets = budgets{}
	}
	keys = slices.Clone(keys)
	namespaces := map[string]bool{}
	for _, key := range keys {
		namespace, name, _ := cache.SplitMetaNamespaceKey(key)
		namespaces[namespace] = true
		delete(p.budgets[namespace], key)
		if s, err := p.services.Services(namespace).Get(name); err == nil && isProxied(s) {
			contain.Do("proxy", key, func() { p.charge(key, s) })
		}
	}

	for namespace := range namespaces {
		keys = append(keys, p.budgets.admit(namespace)...)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (p *Proxy) charge(key string, s *v1.Service) {
	index := indexByPort(slices.DeleteFunc(p.slicesOf(key), isHeadless))
	if checkLimits(s, index) != nil {
		return // Compile rejects it
	}
	if p.budgets[s.Namespace] == nil {
		p.budgets[s.Namespace] = map[string]*charge{}
	}
	p.budgets[s.Namespace][key] = &charge{key: key, created: s.CreationTimestamp.Time, cost: costOf(s, index)}
}

// rulesOf compiles a Service, unless it exceeds its namespace's budget.
func (p *Proxy) rulesOf(key string, s *v1.Service, node Node) Rules {
	if c := p.budgets[s.Namespace][key]; c != nil && c.rejected {
		rules := newRules()
		rules.Rejected = errOverBudget
		return rules
	}
	return Compile(s, p.withOwnPods(s, p.slicesOf(key)), node)
}
