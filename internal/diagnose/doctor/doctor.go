// Package doctor checks whether this host can run a node. The checks exercise the features that the node uses instead
// of comparing versions.
package doctor

import (
	"errors"
	"fmt"
	"io"
	"slices"
)

// Check tests one requirement of a node.
type Check struct {
	Name   string
	Remedy string // what the user can do when the check fails
	Try    func() error
	// Gate means that later checks are skipped when this one fails, because they would fail
	// for the same reason.
	Gate bool
	// The Without field describes the consequence of a failed check, such as "API writes and image pulls fail". If it
	// is empty, a failure is fatal.
	Without string
	// Optional means that a failure is no problem, but only worth knowing.
	Optional bool
}

// remedied is an error that overrides the check's Remedy.
type remedied struct {
	error
	remedy string
}

// Problem is a check that failed.
type Problem struct {
	Check Check
	Err   error
}

// String returns one line with the problem and its remedy.
func (p Problem) String() string {
	remedy := p.Check.Remedy
	if r, ok := errors.AsType[remedied](p.Err); ok {
		remedy = r.remedy
	}
	if remedy == "" { // the error message includes the remedy
		return fmt.Sprintf("%s: %v", p.Check.Name, p.Err)
	}
	return fmt.Sprintf("%s: %v. %s", p.Check.Name, p.Err, remedy)
}

// Fatal reports whether the problem keeps the node from running.
func (p Problem) Fatal() bool { return p.Check.Without == "" && !p.Check.Optional }

// Required returns the checks whose problems are fatal.
func Required(checks []Check) []Check {
	return slices.DeleteFunc(slices.Clone(checks), func(c Check) bool { return c.Without != "" })
}

// Run runs the checks and returns the problems in the same order.
func Run(checks []Check) []Problem {
	var problems []Problem
	for _, c := range checks {
		if err := c.Try(); err != nil {
			problems = append(problems, Problem{c, err})
			if c.Gate {
				break
			}
		}
	}
	return problems
}

// Print runs the checks, writes a line for each, and returns the number of fatal problems.
func Print(w io.Writer, checks []Check) (failed int) {
	for _, c := range checks {
		err := c.Try()
		if err != nil && c.Optional {
			fmt.Fprintf(w, "info  %s\n", Problem{c, err})
			continue
		}
		if err != nil && c.Without != "" {
			fmt.Fprintf(w, "warn  %s. Until then, %s\n", Problem{c, err}, c.Without)
			continue
		}
		if err != nil {
			failed++
			fmt.Fprintf(w, "FAIL  %s\n", Problem{c, err})
			if c.Gate {
				fmt.Fprintln(w, "      (the remaining checks can run once this is fixed)")
				break
			}
			continue
		}
		fmt.Fprintf(w, "ok    %s\n", c.Name)
	}
	return failed
}
