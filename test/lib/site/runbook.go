package site

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/test/lib/suite"
)

// The runbook is the part of this page below runbookHeading.
const (
	runbook        = "docs/guides/high-availability.md"
	runbookHeading = "\n## Runbook\n"
)

// Situations sets up the state that each runbook section assumes, by heading. A section without an entry starts on a
// healthy cluster.
var Situations = map[string]func(s *Site){
	"Replace a server whose host is lost": func(s *Site) { s.Erase(s.Servers[2]) },
	"Rejoin a server": func(s *Site) {
		s.PowerOff(s.Servers[2])
		s.Check(os.Truncate(s.File(s.Servers[2], "etcd/member/snap/db"), 100))
	},
	"Recover from a loss of quorum": func(s *Site) {
		s.Erase(s.Servers[1])
		s.PowerOff(s.Servers[2])
	},
	"Restore a backup": func(s *Site) { s.BackUp(s.Servers[0], "cluster.tar.zst") },
}

// Section is a part of the runbook with commands.
type Section struct {
	Heading string
	steps   []step
}

// step is a command, and the lines that the page shows as its output.
type step struct {
	host, command string
	prints        []string
}

var prompt = regexp.MustCompile(`^(m\d)\$ (.+)$`)

// ReadRunbook returns the sections that have console blocks. Other code blocks are an error, as they would go untested.
func ReadRunbook(t *testing.T) (all []Section) {
	t.Helper()
	page, err := os.ReadFile(suite.Path(runbook))
	if err != nil {
		t.Fatal(err)
	}
	_, procedures, found := strings.Cut(string(page), runbookHeading)
	if !found {
		t.Fatalf("%s has no heading %q", runbook, runbookHeading)
	}

	inBlock := false
	for line := range strings.Lines(procedures) {
		line = strings.TrimSpace(line)
		switch m := prompt.FindStringSubmatch(line); {
		case strings.HasPrefix(line, "```"):
			if inBlock = !inBlock; inBlock && line != "```console" {
				t.Fatalf("%s: only console blocks are run, but there is a %s", runbook, line)
			}
		case !inBlock && strings.HasPrefix(line, "#"):
			all = append(all, Section{Heading: strings.TrimLeft(line, "# ")})
		case inBlock && m != nil:
			all[len(all)-1].steps = append(all[len(all)-1].steps, step{host: m[1], command: m[2]})
		case inBlock:
			steps := all[len(all)-1].steps
			steps[len(steps)-1].prints = append(steps[len(steps)-1].prints, strings.Split(line, "…")...)
		}
	}
	all = slices.DeleteFunc(all, func(s Section) bool { return len(s.steps) == 0 })
	for heading := range Situations {
		RunbookSection(t, all, heading)
	}
	return all
}

// RunbookSection returns the section with a heading.
func RunbookSection(t *testing.T, all []Section, heading string) Section {
	t.Helper()
	i := slices.IndexFunc(all, func(s Section) bool { return s.Heading == heading })
	if i < 0 {
		t.Fatalf("%s has no section %q with commands", runbook, heading)
	}
	return all[i]
}

// FollowRunbook runs a section's commands. "proa join …" is the command that the latest `proa token create` has
// printed. `proa status` is repeated until it prints what the page shows; all other commands must succeed on the first attempt.
func (s *Site) FollowRunbook(section Section) {
	var printed string
	for _, step := range section.steps {
		h := s.Hosts[slices.IndexFunc(s.Hosts, func(h *Host) bool { return h.Name == step.host })]
		if strings.Contains(step.command, "proa status") {
			s.AwaitOutput(h, step.command, step.prints...)
			continue
		}
		out := s.Must(h, strings.Replace(step.command, "proa join …", printed, 1), step.prints...)
		printed = cmp.Or(PrintedJoin.FindString(out), printed)
	}
	for _, h := range s.Servers {
		s.Started(h)
	}
}
