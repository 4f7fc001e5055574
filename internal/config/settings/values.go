package settings

import (
	"maps"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/sys/printable"
)

// Values maps the names of settings to their text. Only lists have more than one element; none means the default.
type Values map[string][]string

// hidden replaces the value of a secret setting in all output.
const hidden = "(hidden)"

// Names returns the sorted names of the settings.
func (v Values) Names() []string { return slices.Sorted(maps.Keys(v)) }

// Has reports whether the setting is given, even if only with its default.
func (v Values) Has(name string) bool {
	_, ok := v[name]
	return ok
}

// Only returns the settings whose names match.
func (v Values) Only(match func(name string) bool) Values {
	kept := v.With(nil)
	maps.DeleteFunc(kept, func(name string, _ []string) bool { return !match(name) })
	return kept
}

// With returns the union of both sets of settings. The argument's values take precedence.
func (v Values) With(other Values) Values {
	both := Values{}
	maps.Copy(both, v)
	maps.Copy(both, other)
	return both
}

// Masked returns the settings with the secrets hidden.
func (v Values) Masked() Values {
	masked := v.With(nil)
	for name, value := range v.Only(Secret.Has) {
		if len(value) > 0 {
			masked[name] = []string{hidden}
		}
	}
	return masked
}

// String returns the settings as flags for a message, without secrets.
func (v Values) String() string {
	var words []string
	masked := v.Masked()
	for _, name := range v.Names() {
		if len(v[name]) == 0 {
			words = append(words, "--reset="+name)
		} else {
			words = append(words, "--"+name+"="+strings.Join(masked[name], ","))
		}
	}
	return printable.Line(strings.Join(words, " "))
}
