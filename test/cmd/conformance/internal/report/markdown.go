package report

import (
	"fmt"
	"io"
	"os"
	"strings"
)

// Insert replaces the text between these marks and keeps the rest of the document.
const (
	beginMark = "<!-- written by make conformance -->"
	endMark   = "<!-- end of what make conformance wrote -->"
)

// Insert writes the report into a document, between its marks.
func (r Report) Insert(path string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	before, rest, ok := strings.Cut(string(old), beginMark)
	_, after, ok2 := strings.Cut(rest, endMark)
	if !ok || !ok2 {
		return fmt.Errorf("%s: summary markers not found: want a line %q and a line %q", path, beginMark, endMark)
	}
	var out strings.Builder
	out.WriteString(before + beginMark + "\n\n")
	if err := r.Markdown(&out); err != nil {
		return err
	}
	out.WriteString("\n" + endMark + after)
	return os.WriteFile(path, []byte(out.String()), 0o644)
}

// Markdown is the summary for docs/internals/conformance.md.
func (r Report) Markdown(w io.Writer) error {
	t := r.Tally()
	fmt.Fprintf(w, "**%d of %d pass.** proa %s, suite of Kubernetes %s; %s. Total test time: %.0f min.\n\n",
		t.Passed, t.Total, r.versions(), r.Suite, r.Machine, t.Took.Minutes())
	fmt.Fprintln(w, "| group | tests | passed | failed | skipped | time |\n|---|--:|--:|--:|--:|--:|")
	names, tallies := r.groups()
	for _, name := range names {
		g := tallies[name]
		fmt.Fprintf(w, "| %s | %d | %d | %d | %d | %s |\n", name, g.Total, g.Passed, g.Failed, g.Skipped, seconds(g.Took))
	}
	if bad := r.bad(); len(bad) > 0 {
		fmt.Fprintln(w, "\nFailures:\n\n| test | reason |\n|---|---|")
		for _, result := range bad {
			fmt.Fprintf(w, "| %s | %s |\n", cell(result.Name), cell(brief(firstLine(result.Reason), 160)))
		}
	}
	return nil
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(s), "\n")
	return line
}

// cell escapes text for a Markdown table cell.
func cell(s string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;").Replace(s)
}
