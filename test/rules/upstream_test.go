package rules

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each line of a list in testdata/upstream names one of upstream's features, and the path of its implementation. "-" instead
// of a path means that the differences page explains its absence. test/cmd/conformance/lists checks that the lists are complete.
func TestUpstreamFeaturesAreImplementedOrDocumented(t *testing.T) {
	var page []byte
	for _, name := range []string{"reference/differences.md", "internals/minor-differences.md"} {
		text, err := os.ReadFile(filepath.Join("../../docs", name))
		if err != nil {
			t.Fatal(err)
		}
		page = append(page, text...)
	}
	lists, err := filepath.Glob("testdata/upstream/*.txt")
	if err != nil || len(lists) == 0 {
		t.Fatalf("no lists: %v", err)
	}
	for _, list := range lists {
		text, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			line, _, _ = strings.Cut(line, "#")
			if err := checkFeature(strings.Fields(line), string(page)); err != nil {
				t.Errorf("%s: %s: %v", list, strings.TrimSpace(line), err)
			}
		}
	}
}

func checkFeature(entry []string, page string) (err error) {
	switch {
	case len(entry) == 0:
	case len(entry) != 2:
		err = errors.New("want a name and a path")
	case entry[1] != "-":
		_, err = os.Stat(filepath.Join("../..", entry[1]))
	case !strings.Contains(page, "`"+entry[0]+"`"):
		err = errors.New("the differences page does not name it")
	}
	return err
}
