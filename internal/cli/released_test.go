package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// Each line of the file is a command and its flags. Add those of each release.
// Remove one only if users gain from the break, and CHANGELOG.md has its upgrade step.
func TestReleasedCommandsAndFlagsStillParse(t *testing.T) {
	released, err := os.ReadFile("testdata/released-commands.txt")
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(string(released)) {
		words := strings.Split(strings.TrimSpace(strings.TrimPrefix(line, "proa"))+" ", "--")
		command, flags := strings.TrimSpace(words[0]), words[1:]

		// For an unknown command, cobra prints the help of its parent.
		out, err := executeLine(t, command+" --help")
		if _, usage, _ := strings.Cut(out, "Usage:"); err != nil || !strings.Contains(usage, command) {
			t.Fatalf("proa %s --help: %v\n%s", command, err, out)
		}
		for _, flag := range flags {
			out, err := executeLine(t, command+" --help --"+flag)
			if err != nil && !strings.Contains(fmt.Sprint(err, out), "flag needs an argument") {
				t.Errorf("proa %s --%s: %v\n%s", command, flag, err, out)
			}
		}
	}
}

func executeLine(t *testing.T, line string) (string, error) {
	var out strings.Builder
	root := newRoot(Servers{})
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(strings.Fields(line))
	err := root.ExecuteContext(t.Context())
	return out.String(), err
}
