// Package site lets a test act as the operator of several hosts, while clients write to the API and to real databases. No
// acknowledged write may be lost, unless a command has said so.
package site

import (
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/test/lib/cluster"
	"github.com/proa-project/proa/test/lib/harness"
)

// CommandTimeout bounds every command on a site, and every wait there. Several sites share the host's processors.
const CommandTimeout = 4 * time.Minute

// Site is a cluster of the servers m1, m2 and m3 and the agent m4, on which a test acts as an operator: with the
// commands of the manual, while a client writes.
type Site struct {
	*testing.T
	Lab     *cluster.Lab
	Hosts   []*Host
	Servers []*Host
	Agent   *Host
	Ledger  *ledger
	began   time.Time
	Backups map[string]time.Time // when each file was begun
	warned  bool                 // a command has warned against starting old servers while the new one is down

	Balancer string                     // the URL of the load balancer, if there is one
	Backend  atomic.Pointer[netip.Addr] // the server to which it relays
}

// Host is a computer of a site.
type Host struct {
	*cluster.Host
	Server bool
	State  state
	// Running is false if the operator knows that proa is stopped.
	Running bool
	// Superseded is true if another server was restored or recovered, and this one has not rejoined it.
	Superseded bool
	logs       []*os.File // every log file so far, kept open because commands delete them
}

// state is what the operator knows about a host's data directory.
type state int

const (
	Blank   state = iota // there is none, so the host must join
	Intact               // it is part of the current cluster
	Suspect              // something was done to it, or to the cluster without it
)

// New returns a site whose hosts are on and have the binary, but no cluster.
func New(t *testing.T, binary string) *Site {
	t.Helper()
	s := emptySite(t)
	for i := range 4 {
		s.AddHost(binary).Server = i < 3
	}
	s.Servers, s.Agent = s.Hosts[:3], s.Hosts[3]
	return s
}

// emptySite returns a site without hosts.
func emptySite(t *testing.T) *Site {
	t.Helper()
	s := &Site{T: t, Lab: harness.NewLab(t), began: time.Now(), Backups: map[string]time.Time{}}
	s.Ledger = startLedger(t.Context())
	t.Cleanup(s.close)
	return s
}

func (s *Site) AddHost(binary string) *Host {
	added, err := s.Lab.AddHost(fmt.Sprint("m", len(s.Hosts)+1), binary)
	s.Check(err)
	s.Check(added.PowerOn())
	s.Hosts = append(s.Hosts, &Host{Host: added})
	return s.Hosts[len(s.Hosts)-1]
}

// Create creates the cluster. The flags are those of the first server.
func (s *Site) Create(flags ...string) {
	s.Must(s.Servers[0], strings.Join(append([]string{"proa up"}, flags...), " "))
	s.Started(s.Servers[0])
	for _, h := range []*Host{s.Servers[1], s.Agent, s.Servers[2]} { // etcd rejects the third server for 5 s
		s.Must(h, s.JoinCommand(h))
		s.Started(h)
	}
}

// Started records that the host is a working part of the cluster.
func (s *Site) Started(h *Host) {
	h.State, h.Running, h.Superseded = Intact, true, false
	if h.Server {
		client, err := h.Client()
		s.Check(err)
		s.Ledger.use(h.Name, client)
	}
}

func (s *Site) PowerOff(h *Host) {
	s.Note("%s is powered off", h.Name)
	s.Check(h.PowerOff())
	h.Running = false
}

// Erase deletes the host's disk.
func (s *Site) Erase(h *Host) {
	s.PowerOff(h)
	s.Note("%s is erased", h.Name)
	s.Check(h.Erase())
	h.State = Blank
}

// Members returns the hosts that belong in the cluster.
func (s *Site) Members() []*Host { return s.Hosts[:4] }

// WorkingServers returns the servers other than h that are running.
func (s *Site) WorkingServers(h *Host) []*Host {
	return slices.DeleteFunc(slices.Clone(s.Servers), func(other *Host) bool { return other == h || !other.Running || other.State != Intact })
}

func (s *Site) WorkingServer(h *Host) *Host {
	working := s.WorkingServers(h)
	if len(working) == 0 {
		s.Fatalf("%s needs a working server, and there is none", h.Name)
	}
	return working[0]
}

var PrintedJoin = regexp.MustCompile(`(?m)^proa join .*$`)

// JoinCommand returns the command with which the host joins in its role.
func (s *Site) JoinCommand(h *Host) string {
	create := "proa token create"
	if h.Server {
		create += " --server"
	}
	return s.PrintJoin(h, create)
}

func (s *Site) Check(err error) {
	s.Helper()
	harness.Check(s, err)
}

func (s *Site) Note(format string, args ...any) {
	s.Helper()
	s.Logf("%5.1fs %s", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
}

// Until calls try until it succeeds.
func (s *Site) Until(what string, try func() error) {
	s.Helper()
	waittest.Retry(s, CommandTimeout, what, try)
}

// File returns the path at which the test reads a file in the host's data directory.
func (s *Site) File(h *Host, name string) string { return s.Lab.Path(filepath.Join(h.Data(), name)) }

// keepLog opens the host's log if it is a new file.
func (s *Site) keepLog(h *Host) {
	f, err := os.Open(s.File(h, "log/proa.log"))
	if err != nil {
		return
	}
	now, _ := f.Stat()
	if slices.ContainsFunc(h.logs, func(kept *os.File) bool { before, _ := kept.Stat(); return os.SameFile(before, now) }) {
		f.Close()
		return
	}
	h.logs = append(h.logs, f)
}

// close looks for panics in all logs, and removes the site.
func (s *Site) close() {
	s.Ledger.wait()
	logs := map[*Host][]byte{}
	for _, h := range s.Hosts {
		s.keepLog(h)
		for _, f := range h.logs {
			log, _ := io.ReadAll(f)
			f.Close()
			if at := goPanic.FindIndex(log); at != nil {
				s.Errorf("a panic on %s:\n%s", h.Name, log[at[0]:min(len(log), at[0]+4096)])
			}
			logs[h] = append(logs[h], log...)
		}
	}
	if s.Failed() {
		dir, _ := os.MkdirTemp("", "proa-"+filepath.Base(s.Name())+"-")
		for h, log := range logs {
			_ = os.WriteFile(filepath.Join(dir, h.Name+".log"), log, 0o600)
		}
		s.Logf("the site began at %s; the hosts' logs are in %s", s.began.Format(time.StampMilli), dir)
	}
}
