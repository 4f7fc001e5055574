// Package advice represents the commands that messages suggest, so that they can be pasted as they are: with the flag
// that selects the cluster, and with sudo where they need it.
//
// Code that fails puts a Command into its error with Errorf. Whoever prints the error knows the cluster, and renders
// it with a Reader. A command for another host stays plain text, because its cluster's directory there is unknown.
package advice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Command is a proa command for the selected cluster on this host.
type Command struct {
	args       string
	needsOwner bool
}

// Run returns a command that only the cluster's owner may run, such as Run("down --purge").
func Run(args string) Command { return Command{args, true} }

// See returns a command that also works with a user's kubeconfig, such as See("status").
func See(args string) Command { return Command{args, false} }

// String returns the command in backquotes, as it applies to the default cluster.
func (c Command) String() string { return Reader{}.Sprintf("%s", c) }

// Reader describes what the reader of a message has to type. The zero value owns the default cluster.
type Reader struct {
	Binary string // "" for proa
	Sudo   bool   // the cluster is root's, and the reader's shell is not
	Flag   string // selects the cluster, such as " --name dev"
}

// Line returns the command line.
func (r Reader) Line(c Command) string {
	line := cmp.Or(r.Binary, "proa") + " " + c.args + r.Flag
	if r.Sudo && c.needsOwner {
		return "sudo " + line
	}
	return line
}

// Sprintf is like fmt.Sprintf, and renders each Command in backquotes.
func (r Reader) Sprintf(format string, args ...any) string {
	return fmt.Sprintf(format, r.rendered(args)...)
}

func (r Reader) rendered(args []any) []any {
	args = slices.Clone(args)
	for i, arg := range args {
		if c, ok := arg.(Command); ok {
			args[i] = "`" + r.Line(c) + "`"
		}
	}
	return args
}

type advised struct {
	error
	format string
	args   []any
}

func (a *advised) Unwrap() error { return a.error }

// Errorf is like fmt.Errorf, and keeps each Command among the arguments for Render.
func Errorf(format string, args ...any) error {
	return &advised{fmt.Errorf(format, args...), format, args}
}

// Render returns the text of err, with the commands of all errors that it wraps rendered for the reader.
func (r Reader) Render(err error) string { return r.substitute(err.Error(), err) }

// substitute relies on a wrapping error's text containing that of the wrapped one.
func (r Reader) substitute(text string, err error) string {
	switch e := err.(type) { //nolint:errorlint // this function walks the tree
	case *advised:
		return r.substitute(strings.Replace(text, e.Error(), fmt.Errorf(e.format, r.rendered(e.args)...).Error(), 1), e.error)
	case interface{ Unwrap() error }:
		return r.substitute(text, e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, one := range e.Unwrap() {
			text = r.substitute(text, one)
		}
	}
	return text
}
