package backups

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/userdata/datatest/judge"
	"github.com/proa-project/proa/test/lib/suite"
)

// restic runs the current release on the repository, as a user does. It may reject one that is damaged.
func restic(s *judge.Site, args ...string) bool {
	passwords := s.Files("/password")
	if len(passwords) == 0 {
		return false
	}
	s.NoteHarm()
	common := []string{"--no-cache", "--repo", filepath.Dir(passwords[0]), "--password-file", passwords[0]}
	cmd := exec.Command(suite.Path("bin/restic/bin/restic"), append(common, args...)...)
	cmd.Dir = s.TempDir() // a repair saves the damaged pack there
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || strings.Contains(string(out), "unknown command") {
		s.Fatalf("%v: %s", err, out)
	}

	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	s.Logf("restic %v: %v: %s", args, err, lines[len(lines)-1])
	return err == nil
}

// anySnapshot returns the ID of one.
func anySnapshot(s *judge.Site) string {
	all := append(s.Files("/snapshots/"), "latest")
	return filepath.Base(all[s.Rand.IntN(len(all))])
}

var resticEvents = []judge.Event{
	{Name: "restic repairs a corrupt pack", Happen: func(s *judge.Site) {
		restic(s, "repair", "packs", filepath.Base(s.Harm("/data/", s.Corrupt)))
		restic(s, "repair", "snapshots", "--forget")
	}},
	{Name: "restic repairs the loss of a pack", Happen: func(s *judge.Site) {
		s.Harm("/data/", nil)
		restic(s, "repair", "index")
		restic(s, "repair", "snapshots", "--forget")
	}},
	{Name: "restic rewrites all snapshots", Happen: func(s *judge.Site) { restic(s, "rewrite", "--exclude", "changing", "--forget") }},
	{Name: "restic rewrites a copy of one", Happen: func(s *judge.Site) { restic(s, "rewrite", "--exclude", "constant", anySnapshot(s)) }},
	{Name: "restic tags one", Happen: func(s *judge.Site) { restic(s, "tag", "--add", "mine", anySnapshot(s)) }},
	{Name: "restic forgets a snapshot", Happen: func(s *judge.Site) { restic(s, "forget", anySnapshot(s)) }},
	{Name: "restic forgets and prunes", Happen: func(s *judge.Site) { restic(s, "forget", "--keep-last", "1", "--prune") }},
	{Name: "restic prunes", Happen: func(s *judge.Site) { restic(s, "prune", "--max-unused", "0") }},
	{Name: "the repository is sound once the damaged backups have expired", Happen: func(s *judge.Site) {
		for range 4 {
			s.NextBackup()
		}
		if !restic(s, "check", "--read-data") {
			s.Fatal("restic has found errors")
		}
	}},
}

// TestBackupsThatResticHasChanged is the judge of package schedule, with more seeds and with what users do with restic.
func TestBackupsThatResticHasChanged(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { judge.Run(t, seed, 40, slices.Concat(judge.Events, resticEvents)) })
	}
}
