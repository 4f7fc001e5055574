package layout

import (
	"math/bits"
	"testing"
)

func TestTheManualPromisesARestoreOnlyOfWhatBackupsHave(t *testing.T) {
	for _, e := range entries {
		if e.IfLost == restoreSettings && !e.Has(Saved) {
			t.Errorf("%s is not in backups", e.Patterns)
		}
	}
}

func TestEveryEntryIsSavedDerivedOrLeftOut(t *testing.T) {
	for _, e := range entries {
		if classes := bits.OnesCount(uint(e.Traits & (Saved | Rebuilt | Derived | LeftOut))); classes != 1 {
			t.Errorf("%s has %d of the traits Saved, Rebuilt, Derived and LeftOut, want 1", e.Patterns, classes)
		}
		if e.Has(Inherited) && !e.Has(Saved|Rebuilt) {
			t.Errorf("a copy of a running cluster would lack %s, because backups do", e.Patterns)
		}
	}
}
