package whycmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/cli/terminal"
	"github.com/proa-project/proa/internal/diagnose/why"
	"github.com/proa-project/proa/internal/diagnose/why/connection"
	"github.com/proa-project/proa/internal/diagnose/why/explain"
	"github.com/proa-project/proa/internal/diagnose/why/finding"
	"github.com/proa-project/proa/internal/sys/printable"
)

// How much is shown without --all.
const (
	RecentDecisions = 12 // of the node agent about a pod
	affectedShown   = 5  // objects per finding
)

// format is the value of --output. It is empty for text.
type format string

const asJSON, asReport format = "json", "report"

func (f *format) String() string { return string(*f) }
func (f *format) Type() string   { return "string" }

func (f *format) Set(text string) error {
	if !slices.Contains([]format{"", asJSON, asReport}, format(text)) {
		return errors.New("must be json, or report, or empty for text")
	}
	*f = format(text)
	return nil
}

// report is the JSON shape for all targets; see docs/guides/why.md. Fields may be added, but never changed.
type report struct {
	OK         bool                `json:"ok"`
	Object     finding.Ref         `json:"object,omitzero"`
	Resource   string              `json:"resource,omitempty"`
	Namespace  string              `json:"namespace,omitempty"`
	Findings   []finding.Finding   `json:"findings"`
	Facts      []finding.Finding   `json:"facts,omitempty"`
	LogEnds    []finding.Finding   `json:"logEnds,omitempty"`
	Checked    []string            `json:"checked"`
	Unchecked  []finding.Unchecked `json:"unchecked"`
	Connection *connection.Verdict `json:"connection,omitempty"`
}

func reportOf(result why.Result) report {
	d := result.Main()
	r := report{
		OK: result.Unsettled() == nil, Object: d.Object, Resource: d.Resource, Namespace: d.Namespace,
		Findings: list(d.Findings), Facts: d.Facts, LogEnds: d.LogEnds, Checked: list(d.Checked), Unchecked: list(d.Unchecked),
	}
	for i := range r.Findings {
		r.Findings[i].Object = cmp.Or(r.Findings[i].Object, r.Object)
	}
	return r
}

// list returns a copy that is never encoded as null.
func list[T any](items []T) []T { return append([]T{}, items...) }

func connectionReport(verdict *connection.Verdict) report {
	r := reportOf(why.Result{Diagnosis: &finding.Diagnosis{Checked: []string{"networkpolicies"}}})
	for v := verdict; v != nil; v = v.Other {
		for _, d := range v.Decisions {
			if !v.Allowed && !d.Allowed() {
				namespace, name, _ := strings.Cut(d.Policies[0], "/")
				r.Findings = append(r.Findings, finding.Finding{
					Object: finding.Ref{Group: "networking.k8s.io", Kind: "NetworkPolicy", Namespace: namespace, Name: name},
					Reason: "ConnectionDenied", Severity: finding.Error, Because: strings.TrimSpace(d.String() + "\n" + v.Hint),
					What: "does not allow the connection from " + v.From + " to " + v.To,
				})
			}
		}
	}
	r.OK, r.Connection = len(r.Findings) == 0, verdict
	return r
}

// wantsReport reports whether to print the common shape. The plugin has no earlier shapes to keep.
func (o *Options) wantsReport() bool { return o.format == asReport || (o.plugin && o.format == asJSON) }

func (o *Options) print(w io.Writer, result why.Result, now time.Time) error {
	switch {
	case o.wantsReport():
		return writeJSON(w, reportOf(result))
	case o.format == asJSON:
		return writeJSON(w, result)
	}

	affected, decisions := affectedShown, RecentDecisions
	if o.all {
		affected, decisions = math.MaxInt, math.MaxInt
	}
	if result.Diagnosis != nil {
		explain.Write(result.Diagnosis, w, terminal.Style(), now, affected)
	}
	for _, pod := range result.Pods {
		pod.Why(w, terminal.Style(), now, decisions)
	}
	return nil
}

func (o *Options) printConnection(w io.Writer, verdict *connection.Verdict, drills []finding.Finding) error {
	switch {
	case o.wantsReport():
		r := connectionReport(verdict)
		r.Findings = append(r.Findings, drills...)
		return writeJSON(w, r)
	case o.format == asJSON:
		return writeJSON(w, verdict)
	}
	verdict.Print(w)
	for _, note := range drills {
		fmt.Fprintf(w, "Note: a drill %s: %s\n", note.What, printable.Inert(note.Because))
	}
	return nil
}

func writeJSON(w io.Writer, value any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(value)
}
