package main

import (
	"strings"
	"testing"
)

// Each kind of run updates its own results and preserves the others.
func TestPageUpdatePreservesOtherResults(t *testing.T) {
	report := func(name string) Report { return Report{Figures: []Figure{{Name: name, Value: 1, Unit: "s"}}} }
	page := report("start").update(nil, "")
	page = report("nodes").update(page, "scale")
	page = append(page, "\n## By hand\n\nkept\n"...)
	page = report("dense").update(page, "density")
	page = report("start again").update(page, "")
	page = report("memory").update(page, "churn")
	page = report("nodes again").update(page, "scale")
	for text, want := range map[string]int{"| start |": 0, "| start again |": 1, "| nodes |": 0, "| nodes again |": 1, "| dense |": 1, "\n## Simulated nodes\n": 1, "\n## By hand\n\nkept\n": 1, "# Benchmarks\n": 1} {
		if got := strings.Count(string(page), text); got != want {
			t.Errorf("%q is there %d times, want %d:\n%s", text, got, want, page)
		}
	}
}

func TestRatiosHaveTheirOwnSection(t *testing.T) {
	ratio := Report{Figures: []Figure{{Name: "a pod runs", Value: 40, Podman: 400, Unit: "ms"}}}
	page := Report{Figures: []Figure{{Name: "start", Value: 1, Unit: "s"}}}.update(nil, "")
	page = ratio.update(ratio.update(page, ""), "")
	for text, want := range map[string]int{"| start |": 1, "\n## Compared with podman\n": 1, "| a pod runs | 40 ms | 400 ms | 0.1 |": 1} {
		if got := strings.Count(string(page), text); got != want {
			t.Errorf("%q is there %d times, want %d:\n%s", text, got, want, page)
		}
	}
}

func TestChange(t *testing.T) {
	for _, c := range []struct {
		figure Figure
		before float64
		want   string
	}{
		{Figure{Value: 120, Unit: "ms"}, 100, "worse"}, {Figure{Value: 110, Unit: "ms"}, 100, ""}, {Figure{Value: 80, Unit: "ms"}, 100, "better"},
		{Figure{Value: 120, Unit: "1/s"}, 100, "better"}, {Figure{Value: 80, Unit: "1/s"}, 100, "worse"},
	} {
		if got := c.figure.change(c.before); got != c.want {
			t.Errorf("%+v after %g: %q, want %q", c.figure, c.before, got, c.want)
		}
	}
}
