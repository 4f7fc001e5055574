package settings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/sys/printable"
)

// Values maps flag names to their values. Only list flags have more than one element.
type Values map[string][]string

// hidden replaces the value of a secret setting in all output.
const hidden = "(hidden)"

// IsSecret reports whether a setting may contain credentials.
func IsSecret(name string) bool { return name == "manifest-url" || name == "manifest-url-header" }

// FromFlags returns the flags that were set to something other than their default.
func FromFlags(flags *pflag.FlagSet) Values {
	v := Values{}
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Changed || f.Value.String() == f.DefValue {
			return
		}
		v[f.Name] = []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			v[f.Name] = list.GetSlice()
		}
	})
	return v
}

// Fill sets the flags that are not set yet. It skips settings for which there is no flag.
func (v Values) Fill(flags *pflag.FlagSet) error {
	for _, name := range v.Names() {
		if f := flags.Lookup(name); f != nil && !f.Changed {
			if err := set(f, v[name]); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// set replaces a flag's value. Unlike command-line parsing, it does not split list elements at commas.
func set(f *pflag.Flag, elements []string) error {
	f.Changed = true
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return list.Replace(elements)
	}
	return f.Value.Set(strings.Join(elements, ","))
}

// Names returns the sorted names of the settings.
func (v Values) Names() []string { return slices.Sorted(maps.Keys(v)) }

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
	for name, value := range v.Only(IsSecret) {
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
