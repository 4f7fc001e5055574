package torture

import (
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/test/lib/harness"
)

// TestBackupsAcrossReleases follows a bucket from the previous release through an upgrade, a rollback and another upgrade.
func TestBackupsAcrossReleases(t *testing.T) {
	if !long {
		t.Skip("requires a build of the old release: run `make upgrade-test`")
	}
	o := newOffsite(t)
	old, today := oldRelease(t, previousRelease), harness.Binary(t)
	server, spare, agent := o.servers[0], o.servers[1], o.agent
	for _, h := range []*host{server, agent} {
		o.check(h.Install(old))
	}
	o.must(server, "proa up --s3-config s3.yaml")
	o.started(server)
	o.must(agent, o.joinCommand(agent))
	o.addVolume(server, 2<<20)
	o.addVolume(agent, 2<<20)

	// next returns the backup that a change of the settings, or else the interval, causes.
	var last control.Backup
	next := func(flags string) control.Backup {
		o.must(server, "proa up "+flags)
		last = o.awaitBackups(server, "there is a new backup", func(b control.Backup) bool {
			return b.Last != last.Last && b.Volumes && b.Uploader == ""
		})
		o.must(server, "proa up --backup-interval 1h")
		return last
	}
	install := func(binary string, h *host) {
		o.check(h.Install(binary))
		o.must(h, "proa restart")
	}
	restores := func(binary, url string) {
		o.erase(spare)
		o.check(spare.Install(binary))
		restore := "proa restore " + url + " --s3-config s3.yaml --identity key.txt"
		o.must(spare, restore, "volumes of this node")
		o.data[spare.Name] = o.data[server.Name]
		o.checkVolume(spare)

		o.erase(spare)
		o.must(spare, restore+" --volumes --node "+agent.Name)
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
	o.must(server, "proa restore "+prefixURL+" --list", released.Last)
	restores(today, prefixURL)

	// The agent still sends its volumes whole.
	mixed := another()
	if mixed.Repository == "" || len(mixed.Problems) > 0 {
		t.Fatalf("got %+v, want a good backup with a repository", mixed)
	}
	restores(today, prefixURL)

	// The old release rejects that backup, but writes and restores its own.
	install(old, server)
	o.erase(spare)
	o.check(spare.Install(old))
	o.rejected(spare, "proa restore "+mixed.Last+" --s3-config s3.yaml --identity key.txt", "Nothing was changed")
	another()
	restores(old, prefixURL)

	install(today, server)
	install(today, agent)
	o.must(server, "proa up --backup-keep 1")
	if upgraded := another(); upgraded.Repository != mixed.Repository {
		t.Errorf("got the repository %s, want %s to be continued", upgraded.Repository, mixed.Repository)
	}
	o.until("the earlier backups have expired", func() error {
		keys := o.backups()
		isOld := func(key string) bool {
			return strings.HasSuffix(released.Last, key) || strings.HasSuffix(mixed.Last, key)
		}
		return errorUnless(len(keys) <= 2 && !slices.ContainsFunc(keys, isOld), keys)
	})
	restores(today, prefixURL)
}
