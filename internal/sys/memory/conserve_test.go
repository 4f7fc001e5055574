package memory

import (
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func TestConserveLastsUntilItsLastEnd(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	want := func(when string, percent uint64) {
		t.Helper()
		s := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		if metrics.Read(s); s[0].Value.Uint64() != percent {
			t.Errorf("%s, GOGC is %d, want %d", when, s[0].Value.Uint64(), percent)
		}
	}

	Conserve()()
	want("after one call", 100)
	first, second := Conserve(), Conserve()
	setUsualPercent(120, 200<<20, true)
	want("with a heap that has become large", 120)
	setUsualPercent(150, 200<<20, false)
	first()
	want("during the second call", 12)
	second()
	want("after both", 150)
}
