package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// report collects the differences of one kind at a time, and groups similar ones.
type report struct {
	requests, different int

	file   *os.File
	out    *bufio.Writer
	groups map[string]*group
}

// group holds differences that are identical except for names and values.
type group struct {
	count   int
	example string
}

func newReport(path string) (*report, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return &report{file: f, out: bufio.NewWriter(f), groups: map[string]*group{}}, nil
}

func (r *report) close() error {
	if err := r.out.Flush(); err != nil {
		return err
	}
	return r.file.Close()
}

var details = regexp.MustCompile(`"[^"]*"|\d+|\S+: `)

// add counts a request and, if the responses differ, what differs.
func (r *report) add(method string, c change, found []difference) {
	r.requests++
	if len(found) == 0 {
		return
	}
	r.different++
	last := found[len(found)-1]
	official, own := text(last.Official), text(last.Own)
	key := details.ReplaceAllString(last.Path+"\n"+official+"\n"+own, "~")
	g := r.groups[key]
	if g == nil {
		g = &group{example: fmt.Sprintf("%s, %s\n    %s\n    official: %s\n    proa:     %s\n", method, c, last.Path, official, own)}
		r.groups[key] = g
	}
	g.count++
}

func text(value any) string {
	if value == nil {
		return "–"
	}
	if s, ok := value.(string); ok {
		return s
	}
	data, err := json.Marshal(value)
	if err != nil {
		return err.Error()
	}
	return string(data)
}

// finish writes the differences of a kind, the most frequent ones first.
func (r *report) finish(kind string) error {
	var all []*group
	for _, g := range r.groups {
		all = append(all, g)
	}
	slices.SortFunc(all, func(a, b *group) int { return cmp.Or(b.count-a.count, strings.Compare(a.example, b.example)) })
	for _, g := range all {
		if _, err := fmt.Fprintf(r.out, "%s, %d times: %s\n", kind, g.count, g.example); err != nil {
			return err
		}
	}
	clear(r.groups)
	return nil
}
