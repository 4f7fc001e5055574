package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
)

const module = "github.com/proa-project/proa/"

// event is a line of `go test -json`; see `go doc cmd/test2json`.
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
}

// testID names a top-level test. Without a test, it stands for the rest of a package: its build, TestMain and timeout.
type testID struct{ pkg, test string }

// tally counts the runs and the failures of each test.
type tally struct {
	logDir string

	mu   sync.Mutex
	runs map[testID]int
	logs map[testID][]string // one file for each failure
}

// packageRun is a package whose tests have not ended yet.
type packageRun struct {
	output strings.Builder
	failed []testID
}

func newTally(logDir string) *tally {
	return &tally{logDir: logDir, runs: map[testID]int{}, logs: map[testID][]string{}}
}

// read counts the results of one `go test -json`, and returns the number of failures. It ignores the results after ctx is
// canceled, because an interrupt makes tests fail.
func (t *tally) read(ctx context.Context, events io.Reader) (failures int, err error) {
	running := map[string]*packageRun{}
	for decoder := json.NewDecoder(events); ; {
		var e event
		switch err := decoder.Decode(&e); {
		case errors.Is(err, io.EOF):
			return failures, ctx.Err()
		case err != nil:
			return failures, fmt.Errorf("read the tests' results: %w", err)
		case ctx.Err() != nil:
			continue
		case e.Action == "build-output":
			fmt.Fprint(os.Stderr, e.Output)
			continue
		}

		run := cmp.Or(running[e.Package], &packageRun{})
		running[e.Package] = run
		run.output.WriteString(e.Output)
		hasEnded := e.Action == "pass" || e.Action == "fail"
		if !hasEnded || strings.Contains(e.Test, "/") {
			continue
		}

		id := testID{strings.TrimPrefix(e.Package, module), e.Test}
		t.countRun(id)
		if e.Action == "fail" && (id.test != "" || len(run.failed) == 0) {
			run.failed = append(run.failed, id)
		}
		if id.test == "" {
			delete(running, e.Package)
			failures += len(run.failed)
			if err := t.recordFailures(id, run); err != nil {
				return failures, err
			}
		}
	}
}

func (t *tally) countRun(id testID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.runs[id]++
}

// recordFailures saves the output of a package's run if it has failed.
func (t *tally) recordFailures(pkg testID, run *packageRun) error {
	if len(run.failed) == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()

	log := filepath.Join(t.logDir, fmt.Sprintf("%s.%d.log", strings.ReplaceAll(pkg.pkg, "/", "-"), t.runs[pkg]))
	for _, id := range run.failed {
		t.logs[id] = append(t.logs[id], log)
	}
	return os.WriteFile(log, []byte(run.output.String()), 0o644)
}

// report prints the tests that have failed, the most frequent first. It returns an error if there are any, or if none ran.
func (t *tally) report(out io.Writer) error {
	rate := func(id testID) float64 { return float64(len(t.logs[id])) / float64(t.runs[id]) }
	failed := slices.SortedFunc(maps.Keys(t.logs), func(a, b testID) int {
		return cmp.Or(cmp.Compare(rate(b), rate(a)), cmp.Compare(a.pkg, b.pkg), cmp.Compare(a.test, b.test))
	})
	tests, runs := 0, 0
	for id, n := range t.runs {
		if id.test != "" {
			tests++
			runs += n
		}
	}

	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, id := range failed {
		fmt.Fprintf(table, "%.0f %%\t%d of %d\t%s\t%s\t%s\n",
			100*rate(id), len(t.logs[id]), t.runs[id], id.pkg, cmp.Or(id.test, "(outside its tests)"), t.logs[id][0])
	}
	fmt.Fprintf(table, "%d runs of %d tests\n", runs, tests)
	switch err := table.Flush(); {
	case err != nil:
		return err
	case len(failed) > 0:
		return fmt.Errorf("%d of them failed at least once", len(failed))
	case runs == 0:
		return errors.New("no test has run")
	}
	return nil
}
