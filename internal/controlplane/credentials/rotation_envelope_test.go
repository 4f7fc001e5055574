package credentials

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/kube/fake"
)

// newServer returns the only live server, "a", with a copy of the keys in the directory from.
func newServer(t *testing.T, client *clientv3.Client, from string) *RotationServer {
	dir := t.TempDir() + "/pki"
	checkRotation(t, os.CopyFS(dir, os.DirFS(from)))
	return &RotationServer{
		Name: "a", RotationHost: hostIn(t, client, dir), Client: fake.NewClientset(), Apply: func(context.Context) error { return nil },
		Servers:     func() []string { return []string{"a"} },
		Credentials: func(context.Context) ([]UserCredential, error) { return nil, nil }, Uses: &KeyUses{}, Log: slog.New(slog.DiscardHandler),
	}
}

func hostIn(t *testing.T, client *clientv3.Client, dir string) RotationHost {
	return RotationHost{Dir: dir, KeyFile: dir + ".key", Etcd: client, Keys: openDirectory(t, dir)}
}

func firstServer(t *testing.T) *RotationServer {
	db, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir(), NoFsync: true})
	checkRotation(t, err)
	t.Cleanup(func() { db.Close() })
	return newServer(t, db.Client(), t.TempDir())
}

func handle(t *testing.T, s *RotationServer, requests ...RotationRequest) {
	t.Helper()
	for _, r := range requests {
		_, err := s.Handle(t.Context(), r)
		checkRotation(t, err)
	}
}

func TestLeakedKeysOpenNoLaterKeyring(t *testing.T) {
	s := firstServer(t)
	for range 2 {
		backup, removed := newServer(t, s.Etcd, s.Dir), newServer(t, s.Etcd, s.Dir)
		removed.Name = "removed"
		handle(t, removed, ContinueRotation)
		handle(t, s, Rotate, Retire)
		for name, leaked := range map[string]*RotationServer{"an earlier backup": backup, "a removed server": removed} {
			if _, err := leaked.CatchUp(t.Context()); !errors.Is(err, errCannotDecrypt) {
				t.Errorf("%s: %v", name, err)
			}
		}
		handle(t, newServer(t, s.Etcd, s.Dir), ContinueRotation) // a later backup, on a new host
	}
}

func TestAServerWithoutAGrantRepeatsTheFirstStage(t *testing.T) {
	a := firstServer(t)
	b := newServer(t, a.Etcd, a.Dir)
	a.Keys.(*directory).fail = 1
	if _, err := a.Handle(t.Context(), Rotate); err == nil {
		t.Fatal("the server was not interrupted")
	}
	b.Name = "b"
	handle(t, b, ContinueRotation)
	handle(t, a, ContinueRotation)
	handle(t, b, ContinueRotation)
	if first, second := a.Keys.Keyring().Trust(), b.Keys.Keyring().Trust(); first.Epoch != 2 || string(first.CAs) != string(second.CAs) {
		t.Errorf("the servers disagree, in epochs %d and %d", first.Epoch, second.Epoch)
	}
}

func TestARotationWaitsForTheKeysOfLiveServers(t *testing.T) {
	s := firstServer(t)
	s.Servers = func() []string { return []string{"a", "starting"} }
	if _, err := s.Handle(t.Context(), Rotate); err == nil || !strings.Contains(err.Error(), "starting") || s.Keys.Keyring().Epoch != 0 {
		t.Errorf("epoch %d, %v", s.Keys.Keyring().Epoch, err)
	}
}

func TestTheKeyringOfAnOlderReleaseOpens(t *testing.T) {
	k := epochs(t)[2]
	k.Seal = nil
	value, err := encrypt(k.Secret, k)
	checkRotation(t, err)
	e, err := parseEnvelope(value, k.Secret)
	checkRotation(t, err)
	got, err := e.open(nil, hostKey{})
	if err != nil || e.Epoch != 2 || got.Trust().TokenKey != k.Trust().TokenKey {
		t.Fatalf("epoch %d, %v", e.Epoch, err)
	}

	// The rotation can be finished, even by a server that was down and has reported no key.
	next, err := got.Next(time.Now())
	checkRotation(t, err)
	value, err = seal(next, map[string]rotationReport{"down": {}})
	checkRotation(t, err)
	e, err = parseEnvelope(value, k.Secret)
	checkRotation(t, err)
	if last, err := e.open(got.Seal, hostKey{}); err != nil || last.Epoch != 3 {
		t.Errorf("got epoch %d, %v; want 3", last.Epoch, err)
	}
}
