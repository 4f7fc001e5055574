package settings

import (
	"fmt"
	"slices"
)

// ResetAll is the name that selects every setting in Inherit's reset list.
const ResetAll = "all"

// Inherit returns the flags that preserve the current settings on the next start, except for the settings listed in
// reset.
func Inherit(current Values, reset []string) (Values, error) {
	flags := Values{}
	for _, name := range current.Names() {
		s, _ := Lookup(name)
		named := slices.Contains(reset, name)
		resets := named || slices.Contains(reset, ResetAll) && s.Traits&Protected == 0
		switch {
		case !resets && s.Storage == Saved:
			flags[name] = current[name]
		case resets && s.Reset != "":
			flags[name] = []string{s.Reset}
		case named && s.Storage == Recorded:
			return nil, fmt.Errorf("%s cannot be reset: it has no default in an existing cluster", name)
		}
	}
	return flags, nil
}

// Changes returns the wanted settings that are not yet in effect, given the running server's flags and the settings
// recorded in the cluster's state. A setting that reverts to its default has an empty value.
func Changes(running, recorded, wanted Values) Values {
	changes := Values{}
	for name := range running.With(wanted) {
		s, _ := Lookup(name)
		value := wanted[name]
		inEffect := slices.Equal(value, running[name]) || s.Storage == Transient
		if s.Storage == Recorded {
			isDefault := recorded[name] == nil && slices.Equal(value, []string{s.Reset})
			inEffect = inEffect || value == nil || running[name] == nil && (isDefault || slices.Equal(value, recorded[name]))
		}
		if !inEffect {
			changes[name] = value
		}
	}
	return changes
}
