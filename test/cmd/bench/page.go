package main

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
)

// The results in docs/internals/benchmarks.md are between these markers.
const (
	beginMark = "<!-- written by make bench -->\n"
	endMark   = "\n<!-- end of what make bench wrote -->"
)

func (r Report) writePage(path string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(old), beginMark)
	results, after, ok := strings.Cut(rest, endMark)
	if !ok {
		return fmt.Errorf("%s lacks the markers %q and %q", path, beginMark, endMark)
	}
	return os.WriteFile(path, []byte(before+beginMark+r.update(results)+endMark+after), 0o644)
}

// update replaces the sections that the report covers. It keeps the others only if they are from the same commit and
// host, because some parts need an invocation to themselves.
func (r Report) update(results string) string {
	if origin := fmt.Sprintf("\nMeasured at commit %s, on %s.\n", r.Commit, r.Machine); !strings.HasPrefix(results, origin) {
		results = origin
	}
	r.Results = slices.DeleteFunc(slices.Clone(r.Results), isRepeated)
	for _, s := range r.sections() {
		heading := "\n## " + s.title + "\n"
		before, rest, _ := strings.Cut(results, heading)
		results = fmt.Sprintf("%s%s\n%s\n\n%s\nCommand: `%s`\n", before, heading, s.method, s.table(), r.Command)
		if next := strings.Index(rest, "\n## "); next >= 0 {
			results += rest[next:]
		}
	}
	return results
}

// isRepeated reports whether the comparison with Kubernetes has the same figure. The page has one row for each.
func isRepeated(f Result) bool {
	return f.Peer == "" && slices.Contains([]string{startRow, podRow, memoryRow, rateRow(burstPods)}, f.Name)
}

func (s section) table() string {
	row := func(cells []string) string { return "| " + strings.Join(cells, " | ") + " |\n" }
	text := row(slices.Concat([]string{"benchmark"}, s.columns)) + strings.Repeat("|---", len(s.columns)+1) + "|\n"
	for _, cells := range s.rows {
		text += row(cells)
	}
	return text
}

// quantity formats a result with its unit.
func quantity(value float64, unit string) string {
	if unit == "MiB" && math.Abs(value) < 1 {
		value, unit = value*1024, "KiB"
	}
	return withUnit(rounded(value), unit)
}

func withUnit(number, unit string) string {
	if unit == "1/s" {
		return number + "/s"
	}
	return number + " " + unit
}

// rounded keeps two significant digits, or three from 100 on. Runs differ by more than that.
func rounded(value float64) string {
	digits := 2
	if math.Abs(value) >= 100 {
		digits = 3
	}
	value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'g', digits, 64), 64)
	return strconv.FormatFloat(value, 'f', -1, 64)
}
