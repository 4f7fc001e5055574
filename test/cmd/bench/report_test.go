package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestThePageHasOneCommit(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/internals/benchmarks.md")
	path := filepath.Join(t.TempDir(), "page.md")
	if err := errors.Join(err, os.WriteFile(path, manual, 0o644)); err != nil {
		t.Fatal(err)
	}
	for _, r := range []Report{
		{Commit: "old", Results: []Result{{Name: "outdated", Part: "churn"}}},
		{Commit: "new", nodes: 10, Results: []Result{
			{Name: "replaced"}, {Name: "small", Part: "scale"},
			{Name: "a pod", Part: "podman", Value: 40, Peer: "podman", PeerValue: 400, Unit: "ms"},
			{Name: "a pod", Part: "containerd", Value: 40, Peer: "containerd", PeerValue: 80, Unit: "ms"},
			{Name: "a backup", Part: "backup", Value: 1, Peer: "restic", PeerValue: 4, Unit: "s"},
		}},
		{Commit: "new", nodes: 50, Results: []Result{
			{Name: "start"}, {Name: "large", Part: "scale"},
			{Name: podRow, Part: "pods"}, {Name: podRow, Part: "kubernetes", Value: 20, Peer: kubernetesPeer, PeerValue: 1000},
		}},
	} {
		if err := r.writePage(path); err != nil {
			t.Fatal(err)
		}
	}
	page, _ := os.ReadFile(path)
	for text, want := range map[string]int{
		"Measured at commit": 1, "commit new": 1, "| outdated |": 0, "| replaced |": 0, "| start |": 1, "| small |": 1, "## 50 simulated nodes": 1,
		"| a pod |": 1, "| a pod | 40 ms | containerd: 80 ms | 0.5 |": 1, "| a backup | 1 s | restic: 4 s | 0.25 |": 1,
		"| " + podRow: 1, "# Benchmarks\n": 1, "## Running the benchmarks": 1,
	} {
		if got := strings.Count(string(page), text); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, page)
		}
	}
}

func TestPrecision(t *testing.T) {
	for want, got := range map[string]string{
		"12 KiB": quantity(0.01172, "MiB"), "119 MiB": quantity(118.7, "MiB"), "0.53 s": quantity(0.5274, "s"),
		"12300/s": quantity(12345, "1/s"), "-1.3 %": quantity(-1.26, "%"), "0 ms": quantity(0, "ms"),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestChange(t *testing.T) {
	for _, c := range []struct {
		result Result
		before float64
		want   string
	}{
		{Result{Value: 120, Unit: "ms"}, 100, "worse"}, {Result{Value: 110, Unit: "ms"}, 100, ""}, {Result{Value: 80, Unit: "ms"}, 100, "better"},
		{Result{Value: 120, Unit: "1/s"}, 100, "better"}, {Result{Value: 80, Unit: "1/s"}, 100, "worse"},
	} {
		if got := c.result.change(c.before); got != c.want {
			t.Errorf("%+v after %g: %q, want %q", c.result, c.before, got, c.want)
		}
	}
}
