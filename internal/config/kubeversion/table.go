package kubeversion

import (
	_ "embed"
	"fmt"
	"strings"
	"sync"
)

//go:generate go test -count=1 -run TestReferenceIsUpToDate -update

var (
	//go:embed facts.txt
	factsText string
	//go:embed gates.txt
	gatesText string
)

// Kind is the first column of the table.
type Kind string

// The kinds of facts, which facts.txt describes.
const (
	Gate         Kind = "gate"
	GroupVersion Kind = "api"
	Resource     Kind = "resource"
	Beta         Kind = "beta"
	Field        Kind = "field"
	Rule         Kind = "rule"
	Plugin       Kind = "plugin"
	Role         Kind = "role"
	Enum         Kind = "enum"
	Required     Kind = "required"
	Optional     Kind = "optional"
	Atomic       Kind = "atomic"
	Renamed      Kind = "renamed"
)

// Fact is a row of the table.
type Fact struct {
	Subject        string
	Since, Removed Minor // 0 if that is outside the served versions
	Gates          []string
	KeptIn         Minor
	Defaulted      bool
	// DroppedWithout and RejectedWithout have the gates of a field that proa does not implement.
	DroppedWithout, RejectedWithout []string

	on       Minor // when a gate became the default; 0 if it never did
	optional bool
	early    bool
	off      bool
	locked   Minor // 0 if it never was
}

// ExistsIn reports whether a version has the subject, be it behind a gate.
func (f Fact) ExistsIn(m Minor) bool { return f.Since <= m && (f.Removed == 0 || m < f.Removed) }

func (f Fact) canTurnOff(m Minor) bool { return f.early || f.off && (f.locked == 0 || m < f.locked) }

// Facts returns the rows of a kind. The caller must not modify them.
func Facts(kind Kind) []Fact { return table()[kind] }

func lookup(kind Kind, subject string) (Fact, bool) {
	for _, f := range Facts(kind) {
		if f.Subject == subject {
			return f, true
		}
	}
	return Fact{}, false
}

var table = sync.OnceValue(func() map[Kind][]Fact {
	rows := map[Kind][]Fact{}
	for line := range strings.Lines(factsText + gatesText) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		f := Fact{Subject: words[1]}
		for _, attribute := range words[2:] {
			if err := f.set(attribute); err != nil {
				panic(fmt.Errorf("%s: %w", f.Subject, err)) // the table is a constant
			}
		}
		rows[Kind(words[0])] = append(rows[Kind(words[0])], f)
	}
	return rows
})

func (f *Fact) set(attribute string) (err error) {
	switch name, value, _ := strings.Cut(attribute, "="); name {
	case "since":
		f.Since, err = ParseMinor(value)
	case "removed":
		f.Removed, err = ParseMinor(value)
	case "kept":
		f.KeptIn, err = ParseMinor(value)
	case "on":
		if f.on = max(f.Since, Oldest); value != "" {
			f.on, err = ParseMinor(value)
		}
	case "gate":
		f.Gates = strings.Split(value, ",")
	case "dropped":
		f.DroppedWithout = strings.Split(value, ",")
	case "rejected":
		f.RejectedWithout = strings.Split(value, ",")
	case "optional":
		f.optional = true
	case "early":
		f.early = true
	case "off":
		f.off = true
	case "locked":
		f.locked, err = ParseMinor(value)
	case "defaulted":
		f.Defaulted = true
	default:
		err = fmt.Errorf("unknown attribute %q", name)
	}
	return err
}
