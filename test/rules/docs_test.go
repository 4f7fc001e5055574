package rules

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestNamedTestsExist checks that every test that docs/track-record.md names is in the folder it names.
func TestNamedTestsExist(t *testing.T) {
	page, err := os.ReadFile("../../docs/track-record.md")
	if err != nil {
		t.Fatal(err)
	}
	words := regexp.MustCompile("`((?:internal|pkg|test)/[^`]*)`|(Test[A-Za-z0-9_]+)")
	named := 0
	for line := range strings.Lines(string(page)) {
		if !strings.HasPrefix(line, "|") {
			continue
		}
		folder := ""
		for _, word := range words.FindAllStringSubmatch(line, -1) {
			if word[1] != "" {
				folder = word[1]
				continue
			}
			if named++; !defines(t, folder, word[2]) {
				t.Errorf("%s has no %s: correct the name in docs/track-record.md", folder, word[2])
			}
		}
	}
	if named == 0 {
		t.Error("docs/track-record.md names no test")
	}
}

// defines reports whether a test file in folder declares the test function name.
func defines(t *testing.T, folder, name string) bool {
	files, err := filepath.Glob("../../" + folder + "/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(source), "func "+name+"(") {
			return true
		}
	}
	return false
}
