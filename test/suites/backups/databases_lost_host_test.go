package backups

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/proa-project/proa/test/lib/harness"
	"github.com/proa-project/proa/test/lib/site"
	"github.com/proa-project/proa/test/lib/suite"
)

const movableClaim = "default/data-postgres-0"

// The operator only follows what proa prints, and ends up with every write that either copy has acknowledged.
func TestAHostReturnsAfterItsClaimWasRestoredElsewhere(t *testing.T) {
	s := newMovingShop(t, 1)
	s.Must(s.Server, "proa up --node-monitor-grace-period 20s")
	s.Retry(s.Server, moveCommand(s.Agent))
	s.AwaitWrites()
	s.Must(s.Server, "proa backup backup.tar.zst")
	s.AwaitWrites()
	s.PowerOff(s.Agent)
	onAgent := s.db.Acknowledged()

	restore := "proa restore backup.tar.zst --claim " + movableClaim + " --to-node " + s.Server.Name
	rejection := s.Rejected(s.Server, restore, "two writers")
	s.Rejected(s.Server, "proa node remove "+s.Agent.Name, "two writers")
	s.Must(s.Server, s.Quoted(rejection, "kubectl taint"))
	promised := s.Quoted(s.Must(s.Server, restore), "proa volume move")

	// A commit that was under way at the power cut may have been acknowledged since.
	before := s.db.Acknowledged()
	s.AwaitWrites()
	onServer := s.db.Acknowledged()
	maps.DeleteFunc(onServer, func(id int, _ bool) bool { return before[id] })

	// The host starts no pod on its copy, and nothing calls that garbage.
	s.Check(s.Agent.PowerOn())
	s.Up(s.Agent)
	row := regexp.MustCompile(movableClaim + ` +` + s.Agent.Name + ` +\S+ \w+ +(\d{4}-\S+ \S+) `)
	lastWrite := func() (at string) {
		s.Until("the copy is listed with its claim and time", func() error {
			out, err := s.Quietly("proa volume ls")
			if match := row.FindStringSubmatch(out); match != nil && strings.Contains(out, promised) && !strings.Contains(out, "owns") {
				at = match[1]
				return nil
			}
			return fmt.Errorf("%v: %s", err, out)
		})
		return at
	}
	written := lastWrite()
	s.Rejected(s.Server, moveCommand(s.Agent)+" --force", promised)
	if out := s.Must(s.Server, "proa backup second.tar.zst"); strings.Contains(out, "delete") {
		t.Errorf("the backup advises a deletion: %s", out)
	}
	for _, subject := range []string{"-A", "-n default", "pvc/data-postgres-0"} {
		out, _ := s.Try(s.Server, "proa why "+subject) // it reports a problem
		s.Contains(strings.Join(strings.Fields(out), " "), "another copy of claim "+movableClaim, "last written at", promised)
	}
	if now := lastWrite(); now != written {
		t.Errorf("the copy was last written at %s, want no write since %s", now, written)
	}

	s.Must(s.Server, promised, "keeps the previous data")
	s.AwaitWrites()
	s.verifyWrites(onAgent)

	s.Must(s.Server, regexp.MustCompile(`proa volume move .*`).FindString(s.Must(s.Server, "proa volume ls")))
	s.AwaitWrites()
	s.verifyWrites(onServer)
}

func TestAMoveWithAnEarlierReleaseChangesNothing(t *testing.T) {
	s := newMovingShop(t, 1)
	install := func(binary string, h *site.Host) {
		s.Check(h.Install(binary))
		s.Must(h, "proa restart")
		s.AwaitWrites()
	}

	// Either release runs the command, and the node of the other is the source or the target.
	for _, holder := range []*site.Host{s.Server, s.Agent} {
		s.Retry(s.Server, moveCommand(holder))
		_, other := s.ends()
		for _, old := range []*site.Host{s.Agent, s.Server} {
			install(suite.PreviousBinary(), old)
			s.Rejected(s.Server, moveCommand(other), "release")
			s.verifyMoved(holder)
			install(harness.Binary(t), old)
		}
	}
}
