package backups

import (
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/test/lib/harness"
	"github.com/proa-project/proa/test/lib/site"
	"github.com/proa-project/proa/test/lib/suite"
)

// TestBackupsAcrossReleases follows a bucket from the previous release through an upgrade, a rollback and another upgrade.
func TestBackupsAcrossReleases(t *testing.T) {
	o := newOffsite(t)
	old, today := suite.PreviousBinary(), harness.Binary(t)
	server, spare, agent := o.Servers[0], o.Servers[1], o.Agent
	for _, h := range []*site.Host{server, agent} {
		o.Check(h.Install(old))
	}
	o.Must(server, "proa up --s3-config s3.yaml")
	o.Started(server)
	o.Must(agent, o.JoinCommand(agent))
	o.addVolume(server, 2<<20)
	o.addVolume(agent, 2<<20)

	// next returns the backup that a change of the settings, or else the interval, causes.
	var last control.Backup
	next := func(flags string) control.Backup {
		o.Must(server, "proa up "+flags)
		last = o.awaitBackups(server, "there is a new backup", func(b control.Backup) bool {
			return b.Last != last.Last && b.Volumes && b.Uploader == ""
		})
		o.Must(server, "proa up --backup-interval 1h")
		return last
	}
	install := func(binary string, h *site.Host) {
		o.Check(h.Install(binary))
		o.Must(h, "proa restart")
	}
	restores := func(binary, url string) {
		o.Erase(spare)
		o.Check(spare.Install(binary))
		restore := "proa restore " + url + " --s3-config s3.yaml --identity key.txt"
		o.Must(spare, restore, "volumes of this node")
		o.data[spare.Name] = o.data[server.Name]
		o.checkVolume(spare)

		o.Erase(spare)
		o.Must(spare, restore+" --volumes --node "+agent.Name)
		o.data[spare.Name] = o.data[agent.Name]
		o.checkVolume(spare)
	}
	another := func() control.Backup {
		o.fillVolume(server, 2<<20)
		o.fillVolume(agent, 2<<20)
		last = o.awaitBackups(server, "no backup is running", func(b control.Backup) bool { return b.Uploader == "" })
		return next("--backup-interval 1s")
	}

	released := next("--backup-to " + prefixURL + " --backup-interval 1h --backup-keep 1000 --backup-recipients " + o.recipient)
	install(today, server)
	o.Must(server, "proa restore "+prefixURL+" --list", released.Last)
	restores(today, prefixURL)

	// The agent still runs the previous release.
	mixed := another()
	if mixed.Repository == "" || len(mixed.Problems) > 0 {
		t.Fatalf("got %+v, want a good backup with a repository", mixed)
	}
	restores(today, prefixURL)

	// The previous release restores that backup, and writes and restores its own.
	restores(old, prefixURL)
	install(old, server)
	another()
	restores(old, prefixURL)

	install(today, server)
	install(today, agent)
	o.Must(server, "proa up --backup-keep 1")
	if upgraded := another(); upgraded.Repository != mixed.Repository {
		t.Errorf("got the repository %s, want %s to be continued", upgraded.Repository, mixed.Repository)
	}
	o.Until("the earlier backups have expired", func() error {
		keys := o.backups()
		isOld := func(key string) bool {
			return strings.HasSuffix(released.Last, key) || strings.HasSuffix(mixed.Last, key)
		}
		return errorUnless(len(keys) <= 2 && !slices.ContainsFunc(keys, isOld), keys)
	})
	restores(today, prefixURL)
}
