package archiver_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/snapshot"
)

func TestEncryptedSnapshotsKeepTheirOrderAndOpenOnTheirHost(t *testing.T) {
	l, dir := datatest.Layout(t), t.TempDir()
	datatest.Fill(t, l)
	classic, err := age.GenerateX25519Identity()
	datatest.Check(t, err)
	hybrid, err := age.GenerateHybridIdentity()
	datatest.Check(t, err)
	users, leaked := filepath.Join(dir, "users"), filepath.Join(dir, "leaked")
	datatest.Write(t, users, classic.String()+"\n"+hybrid.String())

	var recipients []age.Recipient
	var retirements int
	live := archiver.Live{
		Layout: l, Cluster: &config.Cluster{ID: "c1", Node: "n"}, Database: datatest.Database("state"),
		Ready: func() error { return nil }, Servers: func() []string { return nil },
		Encryption: func(context.Context) ([]byte, error) { return nil, nil },
		Recipients: func(sequence int64) ([]age.Recipient, error) {
			keys, err := archive.HostKeys(l.SnapshotKeys(), retirements)
			datatest.Check(t, err)
			return archive.ForSnapshot(recipients, keys[0].Recipient(), "n", sequence), nil
		},
	}
	s := live.Schedule(time.Hour, nil, slog.New(slog.DiscardHandler))
	recipients = []age.Recipient{classic.Recipient(), classic.Recipient()}
	datatest.Check(t, s.Take(t.Context()))
	keys, err := os.ReadFile(l.SnapshotKeys())
	datatest.Check(t, err)
	datatest.Write(t, leaked, string(keys))

	retirements++
	recipients = []age.Recipient{hybrid.Recipient(), hybrid.Recipient()}
	s.Now = func() time.Time { return time.Now().Add(-48 * time.Hour) }
	datatest.Check(t, s.Take(t.Context()))

	all, err := snapshot.List(l.Snapshots())
	datatest.Check(t, err)
	if len(all) != 2 || !all[0].Created.Before(all[1].Created) || snapshot.CheckLatest(all, time.Now()) != nil {
		t.Fatalf("got %+v, want the one with the earlier date first", all)
	}
	for keys, want := range map[string][]bool{users: {true, true}, l.SnapshotKeys(): {true, true}, leaked: {false, true}} {
		if got := []bool{archive.Opens(keys, all[0].Path), archive.Opens(keys, all[1].Path)}; !slices.Equal(got, want) {
			t.Errorf("%s opens the snapshots after and before the retirement: %v, want %v", keys, got, want)
		}
	}
}
