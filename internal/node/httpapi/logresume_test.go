package httpapi

import (
	"net/url"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/runtime/crifake"
)

// TestShortCommandIsPrintedOnce makes the requests of `kubectl run --attach` (kubectl 1.37) for a
// command that exits before kubectl can attach to it.
func TestShortCommandIsPrintedOnce(t *testing.T) {
	for time.Now().Nanosecond() > int(500*time.Millisecond) { // the output could only repeat within one second
		time.Sleep(10 * time.Millisecond)
	}
	const path = "/containerLogs/ns/p/c"
	sinceThisSecond := func() string {
		return path + "?sinceTime=" + url.QueryEscape(time.Now().UTC().Truncate(time.Second).Format(time.RFC3339))
	}
	sinceStart := sinceThisSecond() // the same as since, unless the host stalls

	r := newRig(t, crifake.Program{Stdout: []string{"Linux"}})
	r.runtime.Exit(r.id, 0)
	time.Sleep(2 * writeDelay) // a client is slower than that
	if code, body := r.get(path); code != 200 || body != "Linux" {
		t.Fatalf("first read: %d %q", code, body)
	}
	since := sinceThisSecond()
	if _, body := r.get(sinceStart); body != "Linux" {
		t.Errorf("a read since this second that follows no attach: %q", body)
	}
	if code, body := r.get("/attach/ns/p/c?output=1"); code == 200 {
		t.Errorf("attached to a container that has exited: %s", body)
	}
	if code, body := r.get(since); code != 200 || body != "" {
		t.Errorf("the output is sent again: %d %q", code, body)
	}
}

func TestLogReads(t *testing.T) {
	key, second := containerKey{"uid", "c"}, time.Unix(1000, 0)
	first := second.Add(300 * time.Millisecond)
	for name, c := range map[string]struct {
		rejected   bool
		since, now time.Time
		want       time.Time
	}{
		"resumed":             {true, second, first.Add(time.Second), first.Add(-writeDelay)},
		"no attach":           {false, second, first, second},
		"an earlier second":   {true, second.Add(-time.Second), first, second.Add(-time.Second)},
		"a later second":      {true, second.Add(time.Second), first, second.Add(time.Second)},
		"the whole log":       {true, time.Time{}, first, time.Time{}},
		"long after the read": {true, second, first.Add(time.Minute), second},
	} {
		var reads logReads
		reads.started(key, first)
		if c.rejected {
			reads.attachRejected(key)
		}
		if got := reads.resume(key, c.since, c.now); !got.Equal(c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
