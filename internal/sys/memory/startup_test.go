package memory

import (
	"runtime/debug"
	"testing"
)

func TestRelaxGCRestoresThePreviousSetting(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(70))
	restore := RelaxGC()
	during := debug.SetGCPercent(startupGCPercent)
	restore()
	if after := debug.SetGCPercent(70); during != startupGCPercent || after != 70 {
		t.Errorf("GOGC is %d during startup and %d afterwards, want %d and 70", during, after, startupGCPercent)
	}
}
