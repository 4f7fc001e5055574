package kubeversion

import (
	"flag"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/sys/doctest"
)

var update = flag.Bool("update", false, "rewrite the manual's lists of gates and beta APIs")

func TestReferenceIsUpToDate(t *testing.T) {
	var page strings.Builder
	page.WriteString("## Feature gates\n\n| gate | can be turned on in | can be turned off in | also needs |\n|---|---|---|---|\n")
	for _, f := range Facts(Gate) {
		on, off := versionsThatSwitch(f.Subject, true), versionsThatSwitch(f.Subject, false)
		if on != "" || off != "" {
			fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", f.Subject, on, off, strings.Join(needsOf(f), ", "))
		}
	}

	page.WriteString("\n## Beta APIs\n\n| API | resource | versions |\n|---|---|---|\n")
	for _, f := range Facts(Beta) {
		fmt.Fprintf(&page, "| `%s` | `%s` | %s |\n", path.Dir(f.Subject), path.Base(f.Subject), versionsWhere(f.ExistsIn))
	}
	doctest.Check(t, "docs/reference/gates.md", "# Feature gates and kind's keys", page.String(), *update)
}

// versionsThatSwitch returns the versions that accept a value for the gate which is not their default.
func versionsThatSwitch(gate string, on bool) string {
	return versionsWhere(func(m Minor) bool {
		api := API{minor: m}
		return api.Enabled(gate) != on && api.setGate(gate, on) == nil
	})
}

func versionsWhere(holds func(Minor) bool) string {
	var versions []string
	for m := Oldest; m <= Latest; m++ {
		if holds(m) {
			versions = append(versions, m.String())
		}
	}
	return strings.Join(versions, ", ")
}

func needsOf(gate Fact) (needs []string) {
	for _, other := range gate.Gates {
		needs = append(needs, "`"+other+"`")
	}
	for _, beta := range Facts(Beta) {
		if slices.Contains(beta.Gates, gate.Subject) {
			needs = append(needs, "`"+path.Dir(beta.Subject)+"`")
		}
	}
	return slices.Compact(needs)
}
