package httpapi

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/runtime/crifake"
)

// TestNodeLogQuery checks queries for the node agent's log and for files.
func TestNodeLogQuery(t *testing.T) {
	r := newRig(t, crifake.Program{})
	for name, text := range map[string]string{
		"proa.log":  "time=2026-01-02T10:00:00.5Z level=INFO msg=one\ntime=2026-01-02T11:00:00Z level=WARN msg=two\n",
		"audit.log": "{}\n",
	} {
		if err := os.WriteFile(filepath.Join(r.nodeLogs, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const one, two = "Jan 02 10:00:00.500000 n1 kubelet: level=INFO msg=one", "Jan 02 11:00:00.000000 n1 kubelet: level=WARN msg=two"
	for query, want := range map[string]string{
		"query=kubelet":                                one + "\n" + two,
		"query=kubelet&boot=0&tailLines=1":             two,
		"query=kubelet&sinceTime=2026-01-02T10:30:00Z": two,
		"query=kubelet&untilTime=2026-01-02T10:30:00Z": one,
		"query=kubelet&pattern=INFO":                   one,
		"query=/audit.log":                             "{}",
	} {
		if code, body := r.get("/logs/?" + query); code != 200 || body != want {
			t.Errorf("%s: %d %s", query, code, body)
		}
	}
	for query, want := range map[string]string{
		"query":                      "Required value",
		"query=%20":                  "Required value",
		"tailLines=3":                "Required value",
		"query=--help":               "not the name of a service",
		"query=kubelet&boot=1":       "must be less than 1",
		"query=kubelet&tailLines=-1": "must be between 0 and 100000",
		"query=kubelet&pattern=(":    "pattern: Invalid value",
		"query=/a&query=kubelet":     "can't be combined",
		"query=kubelet&sinceTime=2026-01-02T10:30:00Z&untilTime=2026-01-01T00:00:00Z": "must be after sinceTime",
	} {
		if code, body := r.get("/logs/?" + query); code != 400 || !strings.Contains(body, want) {
			t.Errorf("%s: %d %s", query, code, body)
		}
	}
	if code, body := r.get("/logs/"); code != 200 || !strings.Contains(body, "audit.log") {
		t.Errorf("the directory: %d %s", code, body)
	}
	if code, _ := r.get("/logs/?query=/../secret"); code == 200 {
		t.Error("a file outside the log directory was served")
	}
}

func TestJournalTimesHaveAZone(t *testing.T) {
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "journalctl"), []byte("#!/bin/sh\necho \"$@\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
	_, args := newRig(t, crifake.Program{}).get("/logs/?query=ssh&sinceTime=2026-01-02T10:30:00Z&untilTime=2026-01-02T10:30:00-02:00")
	if want := "--since=2026-01-02 10:30:00 UTC --until=2026-01-02 12:30:00 UTC"; !strings.Contains(args, want) {
		t.Errorf("journalctl %s, want %s", args, want)
	}
}
