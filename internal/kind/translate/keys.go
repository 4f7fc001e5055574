package translate

import (
	_ "embed"
	"path"
	"slices"
	"strings"
	"sync"
	"time"
)

//go:generate go test -count=1 -run TestReferenceIsUpToDate -update

//go:embed keys.txt
var keysText string

// decision is the first column of keys.txt, which describes the values.
type decision string

const (
	translated decision = "translated"
	tuning     decision = "tuning"
	unused     decision = "unused"
	unserved   decision = "unserved"
	noted      decision = "noted"
	only       decision = "only"
	rejected   decision = "rejected"
)

// row is the decision for one name. The zero value means that there is none.
type row struct {
	decision
	name  string
	words []string // the values of only, or the text of noted
}

// scope holds the rows for one document, or for one component's flags.
type scope []row

var scopes = sync.OnceValue(func() map[string]scope {
	all := map[string]scope{}
	var current []string
	for line := range strings.Lines(keysText) {
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || words[0] == "#":
		case strings.HasPrefix(line, "["):
			current = strings.Fields(strings.Trim(line, "[]\r\n"))
		default:
			for _, name := range current {
				all[name] = append(all[name], parseRows(decision(words[0]), words[1:])...)
			}
		}
	}
	return all
})

func parseRows(d decision, words []string) (rows []row) {
	if d == only || d == noted {
		return []row{{d, words[0], words[1:]}}
	}
	for _, name := range words {
		rows = append(rows, row{decision: d, name: name})
	}
	return rows
}

// documentScope returns the rows for a kind of document. Fields that v1beta4 added are unknown in v1beta3.
func documentScope(kind, version string) scope {
	if version == kubeadmV3 {
		return scopes()[kind]
	}
	return slices.Concat(scopes()[kind], scopes()[kind+"/v1beta4"])
}

func (s scope) find(name string) row {
	for _, r := range s {
		if matches, _ := path.Match(r.name, name); matches { // a test checks the patterns
			return r
		}
	}
	return row{}
}

// findEnding returns the row for the longest ending of a dotted path that has one.
func (s scope) findEnding(name string) row {
	for name != "" {
		if r := s.find(name); r.decision != "" {
			return r
		}
		_, name, _ = strings.Cut(name, ".")
	}
	return row{}
}

// hasChildren reports whether there are rows for the fields below a path.
func (s scope) hasChildren(name string) bool {
	return slices.ContainsFunc(s, func(r row) bool { return strings.HasPrefix(r.name, name+".") })
}

// allows reports whether a row's values include the field's.
func (r row) allows(f field) bool {
	text := f.text()
	if _, isList := f.value.([]any); isList {
		text = strings.Join(new(translator).texts(f), ",")
	}
	given, notDuration := time.ParseDuration(text)
	return slices.ContainsFunc(r.words, func(value string) bool {
		allowed, err := time.ParseDuration(value)
		return strings.EqualFold(text, value) || (notDuration == nil && err == nil && given == allowed)
	})
}

// decide applies a row to a key, and reports whether the caller must translate it.
func (t *translator) decide(r row, f field) bool {
	switch {
	case r.decision == translated:
		return true
	case r.decision == unused || f.isEmpty():
	case r.decision == tuning:
		t.tuning = append(t.tuning, f.name)
	case r.decision == only && r.allows(f):
	case (r.decision == unserved || r.decision == noted) && f.isOff():
	case r.decision == unserved:
		t.unserved = append(t.unserved, f.name)
	case r.decision == noted:
		t.note("%s: %s", f.key, strings.Join(r.words, " "))
	default:
		t.unsupported(f)
	}
	return false
}

// sift returns a copy of a document that has only the fields to translate, and decides the others. It passes the fields
// that have no row to unknown.
func (t *translator) sift(s scope, document field, unknown func(field)) field {
	document.value = t.siftMap(s, "", document, unknown)
	return document
}

func (t *translator) siftMap(s scope, prefix string, parent field, unknown func(field)) map[string]any {
	kept := map[string]any{}
	for _, f := range t.entries(parent) {
		name := prefix + f.name
		r := s.find(name)
		_, isList := f.value.([]any)

		switch {
		case strings.Contains(f.name, "."): // it only looks like a path
			unknown(f)
		case r.decision != "":
			if t.decide(r, f) {
				kept[f.name] = f.value
			}
		case !s.hasChildren(name):
			unknown(f)
		case f.value == nil: // a merge patch deletes the field
			kept[f.name] = nil
		case isList:
			var items []any
			for _, item := range t.items(f) {
				items = append(items, t.siftMap(s, name+".", item, unknown))
			}
			kept[f.name] = items
		default:
			if children := t.siftMap(s, name+".", f, unknown); len(children) > 0 {
				kept[f.name] = children
			}
		}
	}
	return kept
}

// warnUnknown handles a field that upstream ignores with a warning, such as a misspelled or misplaced one.
func (t *translator) warnUnknown(f field) {
	t.note("%.200s has no effect, as in kind: there is no such field", f.key)
}

// alternatives holds the advice for unsupported keys, by the beginning of their names.
var alternatives = map[string]string{
	"oidc-":            "put the issuer into a file for authentication-config",
	"authorization":    "remove it, and grant access with RBAC",
	"cloud-provider":   "remove it: LoadBalancer Services work without one",
	"cluster-cidr":     "set networking.podSubnet instead",
	"service-cluster-": "set networking.serviceSubnet instead",
	"runtime":          "configure handlers in runtimes.yaml",
}

// unsupported rejects a key that has no translation.
func (t *translator) unsupported(f field) {
	advice := "remove it if your tests do not depend on it, or else run them with kind; `proa help up` lists proa's settings"
	for prefix, alternative := range alternatives {
		if strings.HasPrefix(f.name, prefix) {
			advice = alternative
		}
	}
	if t.inNodeImage && (strings.Contains(advice, "with kind") || f.name == "cloud-provider") {
		advice = "remove it if your tests do not depend on it, or else use kind's own image"
	}
	t.reject(f.key, "not supported: %s", advice)
}
