package policy

import "testing"

func TestNames(t *testing.T) {
	for name, valid := range map[string]bool{"a": true, "A_b!": true, "a/b": false, "..": false} {
		if got := len(podDisruptionBudgets().CheckName(name, false)) == 0; got != valid {
			t.Errorf("%q: valid %v", name, got)
		}
	}
}
