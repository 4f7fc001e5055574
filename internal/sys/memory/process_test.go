package memory

import (
	"math"
	"runtime/debug"
	"testing"
)

func TestTheProcessLimitStaysAboveTheHeapLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	t.Setenv("GOMEMLIMIT", "")
	for setting, want := range map[string]uint64{"": available("/") / 100 * 80, "1Gi": 1 << 30, "0": math.MaxUint64} {
		t.Setenv(LimitEnv, setting)
		SetLimit()
		got, err := ProcessLimit()
		if heap := uint64(debug.SetMemoryLimit(-1)); err != nil || got != want || heap > got/4*3 {
			t.Errorf("%q: limit %d, heap limit %d, error %v; want %d", setting, got, heap, err, want)
		}
	}
	for _, setting := range []string{"4", "-1Gi", "much"} {
		t.Setenv(LimitEnv, setting)
		if _, err := ProcessLimit(); err == nil {
			t.Errorf("%q is accepted", setting)
		}
	}
}
