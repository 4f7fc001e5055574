package explain

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/cluster/control"
)

func TestTerminalControlSequencesInPodTextAreEscaped(t *testing.T) {
	const text = "\x1b[2J\r\nforged\u009b"
	a := Report{
		Pod:      &v1.Pod{Status: v1.PodStatus{Phase: text}},
		Findings: []Finding{{Subject: text, What: text, Because: text, Remedy: text, Log: []string{text}}},
		Explanation: &control.Explanation{
			InFlight: []control.InFlight{{Kind: text, Container: text, Why: text}},
			Log:      []control.Entry{{Subject: text, What: text, Why: text}},
			Spans:    []control.Span{{Lane: text, Kind: text, Note: text, From: ago(time.Minute), Failed: true}},
		},
	}
	var out strings.Builder
	style := Style{Width: 80, Zone: time.UTC}
	a.Why(&out, style, now, 10)
	a.Timeline(&out, style, now, 10)
	ref := Ref{Kind: text, Namespace: text, Name: text}
	d := Diagnosis{Object: ref, State: text, Findings: []Finding{{Object: ref, Affects: []Effect{{ref, text}}}}, Unchecked: []Unchecked{{[]string{text}, text}}}
	d.Write(&out, style, now, 10)
	if got := out.String(); strings.ContainsAny(got, "\x1b\r\u009b") || strings.Contains(got, "\nforged") || !strings.Contains(got, `\x1b[2J`) {
		t.Errorf("%q", got)
	}
}
