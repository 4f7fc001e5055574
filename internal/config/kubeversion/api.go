package kubeversion

import (
	"cmp"
	"slices"
)

// API is a valid Selection. The zero value is the latest version with its defaults.
type API struct {
	minor Minor
	gates []string        // turned on against the version's default
	off   []string        // turned off against it
	beta  map[string]bool // by the subject of a Beta fact
}

// Minor returns the version.
func (a API) Minor() Minor { return cmp.Or(a.minor, Latest) }

// IsDefault reports whether no row of the table changes anything.
func (a API) IsDefault() bool { return a.Minor() == Latest && len(a.beta)+len(a.gates)+len(a.off) == 0 }

// Enabled reports whether a feature is on. A removed gate keeps its last state.
func (a API) Enabled(gate string) bool {
	f, _ := lookup(Gate, gate)
	return f.on != 0 && f.on <= a.Minor() && !slices.Contains(a.off, gate) || slices.Contains(a.gates, gate)
}

// FractionalCapacity reports whether the request policies of devices count in milli-units. Otherwise they round up to integers.
func (a API) FractionalCapacity() bool { return a.Enabled("DRAFractionalCapacityRange") }

// ExtraGates returns the gates that are on against the version's default.
func (a API) ExtraGates() []string { return slices.Clone(a.gates) }

func (a API) holds(f Fact) bool {
	return f.ExistsIn(a.Minor()) && !slices.ContainsFunc(f.Gates, func(gate string) bool { return !a.Enabled(gate) })
}

// Missing returns the facts of a kind that do not hold.
func (a API) Missing(kind Kind) []Fact {
	if a.IsDefault() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(Facts(kind)), a.holds)
}

// Lacks reports whether the subject has a fact that does not hold.
func (a API) Lacks(kind Kind, subject string) bool {
	if a.IsDefault() {
		return false
	}
	f, ok := lookup(kind, subject)
	return ok && !a.holds(f)
}

// BetaResources returns the beta resources that are served, as GROUP/VERSION/RESOURCE.
func (a API) BetaResources() (served []string) {
	for subject, on := range a.beta {
		if on && !a.Lacks(Beta, subject) {
			served = append(served, subject)
		}
	}
	slices.Sort(served)
	return served
}
