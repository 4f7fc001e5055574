package backup

import (
	"context"
	"os"
	"testing"
	"time"
)

func TestSnapshotsAfterTheClockWasSetBack(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	s := Schedule{
		Dir: t.TempDir(), Interval: 6 * time.Hour, Now: func() time.Time { return now },
		Write: func(_ context.Context, path string) error { return os.WriteFile(path, nil, 0o600) },
	}
	const kept = keepRecent + keepDays
	for _, c := range []struct{ years, want int }{{0, kept}, {-3, 2 * kept}, {4, kept}} {
		now = now.AddDate(c.years, 0, 0)
		var all []Snapshot
		for range kept + 1 {
			now = now.AddDate(0, 0, 1)
			if _, err := s.step(t.Context()); err != nil {
				t.Fatal(err)
			}
			if all, _ = Snapshots(s.Dir); !all[0].Created.Equal(now) {
				t.Fatalf("the latest snapshot at %s is %s", now, all[0].Name())
			}
		}
		if len(all) != c.want {
			t.Errorf("%d snapshots after a step of %d years, want %d", len(all), c.years, c.want)
		}
	}
}
