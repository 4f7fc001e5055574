package rules

import (
	"os"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/proa-project/proa/internal/sys/doctest"
)

//go:generate go test -count=1 -run TestTheManualListsTheAdditionalPermissions -update

// The comparison with the official server fails on a permission that has no exception, so the list is complete.
func TestTheManualListsTheAdditionalPermissions(t *testing.T) {
	text, err := os.ReadFile("../cmd/conformance/compare/access.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var scenario struct{ Exceptions []struct{ Reason string } }
	if err := yaml.Unmarshal(text, &scenario); err != nil {
		t.Fatal(err)
	}

	var items []string
	for _, e := range scenario.Exceptions {
		if item := "- " + e.Reason + "\n"; !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	doctest.Check(t, "docs/internals/minor-differences.md", "### Additional permissions", strings.Join(items, ""), *update)
}
