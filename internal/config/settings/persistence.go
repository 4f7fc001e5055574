package settings

import (
	"fmt"
	"slices"
)

// ResetAll is the name that selects every setting in Inherit's reset list.
const ResetAll = "all"

// VolumesDirKey is the name of the setting for the directory of new volumes.
const VolumesDirKey = "volumes-dir"

// FloatingIPKey is the name of the setting for the address that moves between the servers.
const FloatingIPKey = "floating-ip"

// FromStrictKey is the name of the setting that makes a copy need all of its template's pods.
const FromStrictKey = "from-strict"

// Way is how a server comes by earlier settings.
type Way int

const (
	// Start is `up`, `server`, `join` and `agent`, for the data directory's own settings.
	Start Way = iota
	// Copy is --from, for the template's. A copy gets the contents of a file, rather than the flag with its path.
	Copy
	// Restore is for those in a backup of a cluster that the data directory does not hold.
	Restore
)

// takes reports whether a Saved setting can come that way. No other cluster or host gets the files at a path unasked.
// Clusters can share a directory for volumes, because each uses only its own there.
func (w Way) takes(s Setting) bool {
	switch w {
	case Copy:
		return s.Traits&Inherited != 0 && !s.NamesFile()
	case Restore:
		sharesFiles := (s.value.isPath != nil || s.value.mapParts != nil) && s.Name != VolumesDirKey
		return s.Traits&Portable != 0 || s.Traits&Protected != 0 && !sharesFiles
	}
	return true
}

// Inherit returns the flags that preserve the current settings on the next start, except for the settings listed in
// reset.
func (w Way) Inherit(current Values, reset []string) (Values, error) {
	flags := Values{}
	for _, name := range current.Names() {
		s, _ := Lookup(name)
		protects := s.Traits&Protected != 0 && !slices.Equal(current[name], []string{s.Permissive})
		named := slices.Contains(reset, name)
		resets := named || slices.Contains(reset, ResetAll) && !protects
		switch {
		case !w.takes(s):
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
