package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"sigs.k8s.io/yaml"

	"github.com/proa-project/proa/internal/kube/fidelity"
)

// allowance is an entry of allowlist.yaml.
type allowance struct {
	Reason, Documented            string
	Scenario, Key, Upstream, Proa *regexp.Regexp // nil matches everything
	// Warning names the difference that proa must have reported in an event for the entry to apply.
	Warning fidelity.Difference

	used atomic.Bool
}

type allowlist []*allowance

func loadAllowlist(path, manual string) (allowlist, error) {
	data, err := os.ReadFile(path)
	main, errMain := os.ReadFile(filepath.Join(manual, "reference", "differences.md"))
	minor, errMinor := os.ReadFile(filepath.Join(manual, "internals", "minor-differences.md"))
	if err := errors.Join(err, errMain, errMinor); err != nil {
		return nil, err
	}
	return parseAllowlist(data, string(main)+string(minor))
}

// parseAllowlist checks that each entry is specific, and quotes the differences page.
func parseAllowlist(data []byte, page string) (list allowlist, err error) {
	if err := yaml.UnmarshalStrict(data, &list); err != nil {
		return nil, fmt.Errorf("allowlist: %w", err)
	}
	page = strings.Join(strings.Fields(page), " ")
	for i, a := range list {
		if a.Reason == "" || a.Key == nil || a.Scenario == nil && (a.Upstream == nil || a.Proa == nil) {
			return nil, fmt.Errorf("allowlist entry %d needs a reason, a key, and a scenario or both values", i+1)
		}
		if a.Documented == "" || !strings.Contains(page, a.Documented) {
			return nil, fmt.Errorf("allowlist entry %d: the differences page does not contain %q", i+1, a.Documented)
		}
	}
	return list, nil
}

// given returns the entries that apply to a run of proa: all but those whose warning it lacks.
func (l allowlist) given(proa []facts) allowlist {
	warned := map[fidelity.Difference]bool{}
	for _, step := range proa {
		for key, value := range step {
			if strings.HasSuffix(key, " event "+fidelity.Reason) {
				warned[fidelity.Of(value)] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(l), func(a *allowance) bool { return a.Warning != "" && !warned[a.Warning] })
}

// unexplained returns the differences that no entry allows.
func (l allowlist) unexplained(scenario string, all []difference) []difference {
	matches := func(r *regexp.Regexp, s string) bool { return r == nil || r.MatchString(s) }
	return slices.DeleteFunc(all, func(d difference) bool {
		for _, a := range l {
			if matches(a.Scenario, scenario) && matches(a.Key, d.key) && matches(a.Upstream, d.upstream) && matches(a.Proa, d.proa) {
				a.used.Store(true)
				return true
			}
		}
		return false
	})
}
