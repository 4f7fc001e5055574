package nft

import (
	"fmt"

	"github.com/google/nftables/expr"
)

// Check returns an error if a rule or element refers to an object missing from the table, which the kernel would
// reject.
func (t *Table) Check() error {
	for name, c := range t.Chains {
		for _, r := range c.Rules {
			for _, e := range r.Exprs() {
				if err := t.checkExpr(e); err != nil {
					return fmt.Errorf("chain %s: %w", name, err)
				}
			}
		}
	}
	for name, elements := range t.Elements {
		if t.Sets[name] == nil && len(elements) > 0 {
			return fmt.Errorf("set %s has elements but does not exist", name)
		}
		for _, e := range elements {
			if err := t.checkExpr(e.Verdict.Expr()); err != nil {
				return fmt.Errorf("set %s: %w", name, err)
			}
		}
	}
	return nil
}

func (t *Table) checkExpr(e expr.Any) error {
	set, chain := "", ""
	switch e := e.(type) {
	case *expr.Lookup:
		set = e.SetName
	case *expr.Dynset:
		set = e.SetName
	case *expr.Verdict:
		chain = e.Chain
	}
	if set != "" && t.Sets[set] == nil {
		return fmt.Errorf("set %s does not exist", set)
	}
	if chain != "" && t.Chains[chain] == nil {
		return fmt.Errorf("chain %s does not exist", chain)
	}
	return nil
}
