package layout

import "testing"

func TestTheManualPromisesARestoreOnlyOfWhatBackupsHave(t *testing.T) {
	for _, e := range entries {
		if e.IfLost == restoreSettings && !e.Has(Saved) {
			t.Errorf("%s is not in backups", e.Patterns)
		}
	}
}
