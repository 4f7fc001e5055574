package memory

import (
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

func TestRelaxGCRestoresThePreviousSetting(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(70))
	synctest.Test(t, func(t *testing.T) {
		var during int
		time.AfterFunc(busyPeriod/2, func() { during = debug.SetGCPercent(400) })
		RelaxGC(t.Context())
		if after := debug.SetGCPercent(70); during != 400 || after != 70 {
			t.Errorf("GOGC is %d during startup and %d afterwards, want 400 and 70", during, after)
		}
	})
}

func TestAStartupsGarbageIsBounded(t *testing.T) {
	for live, want := range map[uint64]int{0: 400, 32 << 20: 400, 64 << 20: 200, 1 << 30: 100} {
		if got := startupPercent(live); got != want {
			t.Errorf("with %d MiB alive, GOGC is %d, want %d", live>>20, got, want)
		}
	}
}

func TestAStartupLastsUntilTheProcessIsIdle(t *testing.T) {
	for work, want := range map[time.Duration]time.Duration{0: busyPeriod, 4 * time.Second: 4*time.Second + busyPeriod, time.Hour: maxBusy} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			heap := func() (allocated, live uint64) { return uint64(min(time.Since(began), work).Seconds() * (50 << 20)), 0 }
			whileBusy(t.Context(), heap, func(uint64) {})
			if got := time.Since(began); got != want {
				t.Errorf("with %v of work, the startup lasts %v, want %v", work, got, want)
			}
		})
	}
}
