package etcd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/porttest"
	"github.com/proa-project/proa/internal/sys/waittest"
)

// peersFor returns the keys of a member whose cluster has its CA in dir, and a listener.
func peersFor(t *testing.T, dir string) (*Peers, string) {
	t.Helper()
	files, err := pki.OpenEtcd(dir, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	config, err := files.ReloadingTLS()
	if err != nil {
		t.Fatal(err)
	}
	l := porttest.Listen(t)
	return &Peers{CAFile: files.CA, CertFile: files.Cert, KeyFile: files.Key, ServerName: pki.EtcdServerName, TLS: config, Listener: l}, "https://" + l.Addr().String()
}

func needElections(t *testing.T) {
	t.Helper()
	hosttest.Need(t, "several seconds, for real elections and etcd's health interval")
}

// startCluster starts a cluster of several members in this process.
func startCluster(t *testing.T, members int) (stores []*Store, configs []Config) {
	t.Helper()
	if members > 1 {
		needElections(t)
	}

	keys := t.TempDir()
	if _, err := pki.OpenEtcd(keys, keys); err != nil { // makes the CA
		t.Fatal(err)
	}
	first := ""
	for i := range members {
		peers, url := peersFor(t, keys)
		c := Config{Dir: filepath.Join(t.TempDir(), "etcd"), Name: fmt.Sprint("m", i), Peers: peers, NoFsync: true}
		var s *Store
		var err error
		if i == 0 {
			first = url
			s, err = Start(t.Context(), c)
		} else {
			if s, err = Join(t.Context(), c, first, url); err == nil {
				err = s.Promote(t.Context())
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		stores, configs = append(stores, s), append(configs, c)
	}
	return stores, configs
}

// leaderOf waits until one of the members is the leader, and returns its index.
func leaderOf(t *testing.T, stores []*Store) (leader int) {
	t.Helper()
	eventually(t, "there is a leader", func() bool {
		leader = slices.IndexFunc(stores, func(s *Store) bool { return s.member.Leader() == s.member.MemberID() })
		return leader >= 0
	})
	return leader
}

// put repeats a write, because one that is on its way to a leader that dies is lost. Each attempt gets more time, so that a
// slow commit succeeds too.
func put(t *testing.T, s *Store, key string) {
	t.Helper()
	var timeout time.Duration
	waittest.Retry(t, time.Minute, "the key "+key+" is written", func() error {
		timeout += 500 * time.Millisecond
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		_, err := s.Client().Put(ctx, key, "1")
		return err
	})
}

func has(t *testing.T, s *Store, key string) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	got, err := s.Client().Get(ctx, key)
	if err != nil {
		t.Fatal(err)
	}
	return len(got.Kvs) == 1
}

// kill stops a member as a crash does: it hands nothing over.
func kill(s *Store) {
	s.stopPeers()
	s.member.HardStop()
}

func TestThreeMembersSurviveTheLossOfOne(t *testing.T) {
	t.Parallel()
	stores, _ := startCluster(t, 3)
	if got := stores[2].Members(); len(got) != 3 {
		t.Fatalf("members %v", got)
	}
	put(t, stores[1], "/a")
	leader := leaderOf(t, stores)
	kill(stores[leader])
	began := time.Now()
	others := slices.Delete(slices.Clone(stores), leader, leader+1)
	put(t, others[0], "/b")
	t.Logf("a write %v after the leader was killed", time.Since(began))
	if !has(t, others[1], "/a") || !has(t, others[1], "/b") {
		t.Error("an acknowledged write is lost")
	}
	if err := others[0].RemoveMember(t.Context(), fmt.Sprint("m", leader)); err != nil {
		t.Fatal(err)
	}
	if got := others[0].Members(); len(got) != 2 || slices.Contains(got, fmt.Sprint("m", leader)) {
		t.Errorf("after the removal: %v", got)
	}
}

func TestOneOfTwoMembersContinuesAlone(t *testing.T) {
	t.Parallel()
	stores, configs := startCluster(t, 2)
	put(t, stores[0], "/a")
	if !has(t, stores[1], "/a") {
		t.Fatal("no copy")
	}
	kill(stores[0])
	if err := stores[1].Close(); err != nil {
		t.Fatal(err)
	}
	c := configs[1]
	c.Peers, _ = peersFor(t, t.TempDir())
	c.ForceNewCluster = true
	s, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	put(t, s, "/b")
	if got := s.Members(); len(got) != 1 || !has(t, s, "/a") {
		t.Errorf("members %v", got)
	}
	if got := Predecessors(c.Dir); len(got) != 1 || got[0] != 0 {
		t.Errorf("got the predecessors %v, want the first incarnation", got)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	c.ForceNewCluster, c.Peers.Listener = false, nil
	if s, err = Start(t.Context(), c); err != nil { // and starts as any other
		t.Fatal(err)
	}
	defer s.Close()
	if !has(t, s, "/b") {
		t.Error("lost")
	}
}

func TestUntrustedPeerCannotJoin(t *testing.T) {
	t.Parallel()
	keys := t.TempDir()
	peers, url := peersFor(t, keys)
	s, err := Start(t.Context(), Config{Dir: t.TempDir(), Peers: peers, NoFsync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	other, own := peersFor(t, t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if s, err := Join(ctx, Config{Dir: t.TempDir(), Peers: other, NoFsync: true}, url, own); err == nil {
		s.Close()
		t.Error("a member with keys of another CA joined")
	}
}
