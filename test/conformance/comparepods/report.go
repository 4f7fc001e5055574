package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// absent is the value of a fact that a side does not have.
const absent = "(absent)"

type difference struct{ pod, key, upstream, proa string }

// diff returns the facts in which two recordings of a scenario differ.
func diff(s scenario, upstream, proa recording) (found []difference) {
	theirs, ours := upstream.observations(s), proa.observations(s)
	keys := maps.Clone(theirs)
	maps.Copy(keys, ours)
	value := func(facts map[string]string, key string) string {
		if v, ok := facts[key]; ok {
			return v
		}
		return absent
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		// If only one side ran an actor, its marks show that; its facts would only repeat it.
		if actor, fact, _ := strings.Cut(key, ": "); fact != "marks" && (theirs[actor+": marks"] == "") != (ours[actor+": marks"] == "") {
			continue
		}
		// The same goes for the status of a step that only one side reached.
		if step, _, ok := strings.Cut(key, ": status"); ok && (theirs[step+": status.phase"] == "") != (ours[step+": status.phase"] == "") && key != step+": status.phase" {
			continue
		}
		if d := (difference{s.Name, key, value(theirs, key), value(ours, key)}); d.upstream != d.proa {
			found = append(found, d)
		}
	}
	return found
}

// allowance is a deliberate difference. Its patterns are unanchored regular expressions; an omitted one matches everything.
type allowance struct {
	Reason                   string
	Pod, Key, Upstream, Proa pattern

	used bool
}

type pattern struct{ re *regexp.Regexp }

func (p *pattern) UnmarshalText(text []byte) (err error) {
	p.re, err = regexp.Compile(string(text))
	return err
}

func (p pattern) matches(s string) bool { return p.re == nil || p.re.MatchString(s) }

func loadAllowlist(path string) ([]*allowance, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parseAllowlist(data)
}

func parseAllowlist(data []byte) (list []*allowance, err error) {
	if err := yaml.UnmarshalStrict(data, &list); err != nil {
		return nil, fmt.Errorf("allowlist: %w", err)
	}
	for i, a := range list {
		if a.Reason == "" || a.Key.re == nil {
			return nil, fmt.Errorf("allowlist: entry %d needs a reason and a key", i+1)
		}
	}
	return list, nil
}

// report sorts differences into allowed and unexplained ones.
type report struct {
	allowlist   []*allowance
	allowed     int
	unexplained []difference
}

func (r *report) add(d difference) {
	for _, a := range r.allowlist {
		if a.Pod.matches(d.pod) && a.Key.matches(d.key) && a.Upstream.matches(d.upstream) && a.Proa.matches(d.proa) {
			a.used = true
			r.allowed++
			return
		}
	}
	r.unexplained = append(r.unexplained, d)
}

// unused returns the entries of the allowlist that have matched nothing.
func (r *report) unused() []*allowance {
	return slices.DeleteFunc(slices.Clone(r.allowlist), func(a *allowance) bool { return a.used })
}

var containerInPath = regexp.MustCompile(`Statuses\[[^]]*\]`)

// write prints the unexplained differences, equal ones together and the most frequent first, and returns how many kinds
// there are.
func (r *report) write(w io.Writer) int {
	groups := map[string][]difference{}
	for _, d := range r.unexplained {
		_, fact, _ := strings.Cut(d.key, ": ")
		kind := strings.ReplaceAll(containerInPath.ReplaceAllString(cmp.Or(fact, d.key), "")+"\n"+d.upstream+"\n"+d.proa, d.pod, "")
		groups[kind] = append(groups[kind], d)
	}
	sorted := slices.SortedFunc(maps.Values(groups), func(a, b []difference) int {
		return cmp.Or(len(b)-len(a), strings.Compare(a[0].pod, b[0].pod), strings.Compare(a[0].key, b[0].key))
	})
	for _, group := range sorted {
		d := group[0]
		fmt.Fprintf(w, "%s, %s (%d×)\n    upstream: %s\n    proa:     %s\n", d.pod, d.key, len(group), d.upstream, d.proa)
	}
	return len(sorted)
}
