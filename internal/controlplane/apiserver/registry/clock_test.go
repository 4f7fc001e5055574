package registry

import (
	"testing"
	"time"
)

func TestAlign(t *testing.T) {
	for _, c := range []struct{ now, d, want time.Duration }{
		{now: 0, d: 100 * time.Millisecond, want: progressPeriod},
		{now: 0, d: 0, want: 0},
		{now: 5300 * time.Millisecond, d: 1100 * time.Millisecond, want: 700 * time.Millisecond},
		{now: 5001 * time.Millisecond, d: 1250 * time.Millisecond, want: 999 * time.Millisecond},
		{now: 5900 * time.Millisecond, d: 15 * time.Second, want: 14100 * time.Millisecond},
	} {
		if got := align(c.now, c.d); got != c.want {
			t.Errorf("together(%s, %s) = %s, want %s", c.now, c.d, got, c.want)
		}
	}
}

// Regardless of its phase and jitter, a timer fires together with the others, and never again immediately.
func TestTimersAreAligned(t *testing.T) {
	for phase := time.Duration(0); phase < step; phase += 7 * time.Millisecond {
		for d := step; d <= step+step/4; d += 10 * time.Millisecond {
			if wait := align(phase, d); (phase+wait)%step != 0 || wait <= 0 || wait > d {
				t.Fatalf("a timer of %s set at %s fires after %s", d, phase, wait)
			}
		}
	}
}

func TestResourcesAreMeasuredTogether(t *testing.T) {
	next := map[time.Duration]time.Duration{5 * time.Second: time.Minute, 59 * time.Second: time.Minute, time.Minute: 2 * time.Minute}
	for now, want := range next {
		if got := now + untilNextStats(now); got != want {
			t.Errorf("after a measurement at %s, the next is at %s, want %s", now, got, want)
		}
	}
}
