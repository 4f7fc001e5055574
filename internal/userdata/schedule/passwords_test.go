package schedule

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"

	"github.com/proa-project/proa/internal/controlplane/etcd"
)

// keyHolder is a server with its key on disk.
type keyHolder struct {
	Schedule
	path string
}

// restart returns the server with nothing in memory.
func (h keyHolder) restart() keyHolder {
	key := new(ServerKey)
	h.Key = func() (*age.HybridIdentity, error) { return key.Renew(h.path, h.Retirements) }
	h.EarlierKeys = key.Earlier
	return h
}

func TestRetiringReplacesTheServersKeysAndLosesNoPassword(t *testing.T) {
	t.Parallel()
	db, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir() + "/etcd", NoFsync: true})
	must(t, err)
	defer db.Close()

	var retirements int
	server := func(name string) keyHolder {
		s := Schedule{Origin: OriginOf("own", 0), Node: name, Etcd: db.Client(), Retirements: func() int { return retirements }}
		return keyHolder{s, filepath.Join(t.TempDir(), "backup.key")}.restart()
	}
	leader, follower := server("a"), server("b")
	leaked, err := age.GenerateHybridIdentity()
	must(t, err)
	must(t, os.WriteFile(follower.path, []byte(leaked.String()), 0o600)) // as an earlier release has left it
	must(t, follower.publish(t.Context(), 0))

	begin := func(password string) {
		r, err := leader.loadRepositories(t.Context())
		must(t, err)
		r.all = append(r.all, &knownRepository{Name: password, password: password})
		_, err = r.seal(t.Context())
		must(t, err)
		must(t, r.commit(t.Context()))
	}
	want := func(when string, h keyHolder, passwords string) {
		t.Helper()
		r, err := h.restart().loadRepositories(t.Context())
		must(t, err)
		var got string
		for _, each := range r.all {
			got += each.password
			if _, err := age.Decrypt(bytes.NewReader(each.Sealed), leaked); err == nil && each.Name == "new" {
				t.Errorf("%s, the retired key opens the new repository", when)
			}
		}
		if got != passwords {
			t.Errorf("%s, server %s knows the passwords %q, want %q", when, h.Node, got, passwords)
		}
	}

	begin("old")
	retirements++
	begin("new")
	want("after the retirement", leader, "oldnew")
	want("before it has published its new key", follower, "old")

	// A crash between the two writes leaves the retired key in place.
	must(t, os.WriteFile(follower.path, []byte(leaked.String()), 0o600))
	follower = follower.restart()
	must(t, follower.publish(t.Context(), retirements))
	must(t, leader.sharePasswords(t.Context()))
	want("in the end", follower, "oldnew")

	text, err := os.ReadFile(follower.path)
	must(t, err)
	if key, err := age.ParseHybridIdentity(string(text)); err != nil || key.String() == leaked.String() {
		t.Errorf("the file has the retired key, or none that an earlier release can read: %v", err)
	}
}

func TestANewPasswordWaitsForTheKeysOfRunningServers(t *testing.T) {
	t.Parallel()
	db, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir() + "/etcd", NoFsync: true})
	must(t, err)
	defer db.Close()

	s := Schedule{Origin: OriginOf("own", 0), Node: "a", Etcd: db.Client(), Retirements: func() int { return 1 }}
	leader := keyHolder{s, filepath.Join(t.TempDir(), "backup.key")}.restart()
	s.Node = "b"
	follower := keyHolder{s, filepath.Join(t.TempDir(), "backup.key")}.restart()
	asked := 0
	leader.LiveServers = func() int {
		if asked++; asked == 2 {
			must(t, follower.publish(t.Context(), 1))
		}
		return 2
	}

	r, err := leader.loadRepositories(t.Context())
	must(t, err)
	r.all = []*knownRepository{{Name: "new", password: "new"}}
	_, err = r.seal(t.Context())
	must(t, err)
	must(t, r.commit(t.Context()))

	seen, err := follower.loadRepositories(t.Context())
	if must(t, err); !seen.all[0].isReadable() {
		t.Error("the follower cannot continue the repository if the leader fails")
	}
}
