package rules

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestTheTableListsEachSuiteAndAReleaseFitsItsBudget(t *testing.T) {
	table, err := os.ReadFile("../../suites.txt")
	if err != nil {
		t.Fatal(err)
	}
	rules, err := os.ReadFile("../../suites.mk")
	if err != nil {
		t.Fatal(err)
	}

	var listed []string
	total := 0
	for _, row := range regexp.MustCompile(`(?m)^([a-z]\S*) +(\S+) +(\S+)`).FindAllStringSubmatch(string(table), -1) {
		name, tier := row[1], row[2]
		listed = append(listed, name)
		minutes, err := strconv.Atoi(row[3])
		switch {
		case tier == "release" && err == nil:
			total += minutes
		case tier != "ALL=1" && tier != "-":
			t.Errorf("%s: want the tier release with its minutes, ALL=1 or -; got %q", name, row[0])
		}
	}
	if total == 0 || total > 150 {
		t.Errorf("make verify takes %d minutes, want at most 150: move a suite to ALL=1", total)
	}

	// make would report success for a listed suite that has no rule.
	targets := []string{"test"}
	for _, rule := range regexp.MustCompile(`(?m)^([a-z][a-z0-9-]*)(?: ([a-z]+)| \$\(\w+\))?:[^=]`).FindAllStringSubmatch(string(rules), -1) {
		targets = append(targets, rule[1], rule[2])
	}
	targets = slices.DeleteFunc(targets, func(name string) bool {
		return slices.Contains([]string{"", "suites", "suite-names", "verify"}, name)
	})
	slices.Sort(listed)
	slices.Sort(targets)
	if targets = slices.Compact(targets); !slices.Equal(listed, targets) {
		t.Errorf("suites.txt lists %q,\nbut suites.mk has rules for %q", listed, targets)
	}
}

// A moved package would otherwise break its suite unnoticed until that suite runs, which may be at a release.
func TestThePackagesInTheMakefilesExist(t *testing.T) {
	// A path may end in a brace expansion of the shell, as in ./internal/kind{,/translate}.
	packagePath := regexp.MustCompile(`(\./(?:cmd|hack|internal|pkg|test)/[\w/-]*)(?:\{([\w/,-]+)\})?`)
	for _, file := range []string{"Makefile", "test/suites.mk"} {
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}

		for _, match := range packagePath.FindAllStringSubmatch(string(text), -1) {
			for suffix := range strings.SplitSeq(match[2], ",") {
				if _, err := os.Stat("../../../" + match[1] + suffix); err != nil {
					t.Errorf("%s names %s, which does not exist", file, match[1]+suffix)
				}
			}
		}
	}
}
