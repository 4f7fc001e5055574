package rollout

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/kube/etcdrecord"
)

const (
	class     = "storage-class"
	admission = "admission-control-config-file"
	authn     = "authentication-config"
)

// fleet is several servers on a real etcd. Nothing runs in the background: the test takes each step.
type fleet struct {
	*testing.T
	kv    clientv3.KV
	hosts map[string]*host
}

type host struct {
	*fleet
	name         string
	layout       layout.Layout
	flags        settings.Values // as in its systemd unit
	server       *Server         // nil while it is down
	otherVersion bool
	complete     bool
	named        []string
	obstacle     error
}

func newFleet(t *testing.T) *fleet {
	db, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir(), NoFsync: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &fleet{T: t, kv: db.Client(), hosts: map[string]*host{}}
}

func (f *fleet) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fleet) add(name string, flags settings.Values) *host {
	h := &host{fleet: f, name: name, flags: flags, layout: layout.Layout{Data: f.TempDir(), Run: f.TempDir()}}
	f.must(os.Mkdir(h.layout.Node(), 0o700))
	f.hosts[name] = h
	return h
}

func (f *fleet) join(name string) *host {
	h := f.add(name, nil)
	f.must(ExpectJoin(h.layout))
	return h.start()
}

func three(t *testing.T, flags settings.Values) (a, b, c *host) {
	f := newFleet(t)
	a = f.add("a", flags).start()
	a.poll()
	return a, f.join("b"), f.join("c")
}

func (f *fleet) file(name, content string) string {
	path := filepath.Join(f.TempDir(), name)
	f.must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

func (h *host) open() (*Server, error) {
	h.server = nil
	members := func() []string { return slices.Sorted(maps.Keys(h.hosts)) }
	return Open(h.Context(), Config{
		Node: h.name, Cluster: "id", Layout: h.layout, Flags: h.flags, Store: etcdrecord.New(h.Context(), h.kv, ""), Members: members,
		Named: h.named, Complete: h.complete,
		Live: func() []string {
			return slices.DeleteFunc(members(), func(name string) bool { return h.hosts[name].server == nil })
		},
		OtherVersion: func(context.Context) bool { return h.otherVersion },
		Reloaded:     map[string]func(string) error{authn: func(string) error { return nil }},
		CanRestart:   func(context.Context) error { return h.obstacle },
		Log:          slog.New(slog.DiscardHandler),
	})
}

func (h *host) start() *host {
	h.Helper()
	s, err := h.open()
	h.must(err)
	h.server = s
	s.Confirm(h.Context())
	h.must(s.err)
	return h
}

// up does what `proa up` does with the given flags.
func (h *host) up(given settings.Values) {
	h.Helper()
	h.flags = persist.WithOverrides(h.layout, h.flags).With(given)
	h.must(persist.Save(persist.RequestPath(h.layout), given))
	h.start()
}

// poll reports whether the server has stopped for its turn.
func (h *host) poll() bool {
	h.Helper()
	err := h.server.step(h.Context())
	h.must(h.server.err)
	if errors.Is(err, config.ErrRestart) {
		h.server = nil
	}
	return h.server == nil
}

// wait lets time pass in which the record does not change.
func (h *host) wait(d time.Duration) {
	h.poll()
	h.server.changed = h.server.changed.Add(-d)
}

func (f *fleet) converge() {
	for range 3 {
		for _, name := range slices.Sorted(maps.Keys(f.hosts)) {
			if h := f.hosts[name]; h.server != nil && h.poll() {
				h.start()
			}
		}
	}
}

// value returns the text of a setting that the server runs with, or the contents of its file.
func (h *host) value(name string) string {
	text := strings.Join(h.flags.With(h.server.Values())[name], ",")
	if setting, _ := settings.Lookup(name); setting.NamesFile() && text != "" {
		content, err := os.ReadFile(text)
		h.must(err)
		return string(content)
	}
	return text
}

func (f *fleet) expect(name, want string) {
	f.Helper()
	for _, h := range f.hosts {
		if h.server != nil && h.value(name) != want {
			f.Errorf("%s has --%s %q, want %q", h.name, name, h.value(name), want)
		}
	}
}

func TestEverySharedSettingReachesAJoiningServer(t *testing.T) {
	f, flags := newFleet(t), settings.Values{}
	for _, name := range settings.SharedNames() {
		flags[name] = []string{name}
		if setting, _ := settings.Lookup(name); setting.NamesFile() {
			flags[name] = []string{f.file(name, `{"name":"`+name+`"}`)}
		}
	}
	first := f.add("a", flags).start()
	f.join("b")
	for _, name := range settings.SharedNames() {
		if !strings.Contains(first.value(name), name) {
			t.Errorf("the first server has --%s %q", name, first.value(name))
		}
		f.expect(name, first.value(name))
	}

	other := f.add("c", settings.Values{class: {"other"}})
	f.must(ExpectJoin(other.layout))
	if _, err := other.open(); err == nil || !strings.Contains(err.Error(), "--"+class) {
		t.Errorf("a join with another value: %v", err)
	}
}

func TestCopiesOfFilesMeanTheSame(t *testing.T) {
	f := newFleet(t)
	plugin := f.file("plugin.yaml", "defaults: {enforce: baseline}")
	main := filepath.Join(filepath.Dir(plugin), "admission.yaml")
	f.must(os.WriteFile(main, []byte("kind: AdmissionConfiguration\nplugins: [{name: PodSecurity, path: plugin.yaml}]"), 0o600))
	webhook := f.file("hook.yaml", "clusters: [{name: c, cluster: {certificate-authority: ca.crt}}]")
	f.add("a", settings.Values{admission: {main}, "audit-webhook-config-file": {webhook}}).start()

	b := f.join("b")
	for name, want := range map[string]string{admission: `"enforce":"baseline"`, "audit-webhook-config-file": filepath.Dir(webhook)} {
		if got := b.value(name); !strings.Contains(got, want) {
			t.Errorf("the copy of --%s lacks %s: %s", name, want, got)
		}
	}
}

func TestAChangeReachesOneServerAtATime(t *testing.T) {
	a, b, c := three(t, settings.Values{class: {"old"}})
	b.up(settings.Values{class: {"new"}})
	if waiting := b.server.State().Waiting; !slices.Equal(waiting, []string{"a", "c"}) {
		t.Errorf("waiting for %v", waiting)
	}
	if !a.poll() || c.poll() {
		t.Fatal("want a to restart, and c to wait for it")
	}
	a.start().converge()
	a.expect(class, "new")
	if state := b.server.State(); state.ChangedBy != "" || len(state.Waiting)+len(state.Differences) > 0 {
		t.Errorf("afterwards: %+v", state)
	}

	// The flag that is still in a's unit undoes nothing, unless the user gives it again.
	a.start().converge()
	a.expect(class, "new")
	a.up(settings.Values{class: {"old"}})
	a.converge()
	a.expect(class, "old")

	// A server that has never had the flag can reset it.
	c.up(settings.Values{class: nil})
	a.converge()
	a.expect(class, "")
}

func TestAFailedStartRollsTheChangeBack(t *testing.T) {
	for reason, fail := range map[string]func(a, c *host){
		"c failed to start: no space": func(_, c *host) {
			s, err := c.open()
			if c.must(err); !s.Fail(c.Context(), "no space") {
				c.Error("the server would exit")
			}
			c.start()
		},
		"c exited repeatedly": func(_, c *host) {
			for range maxTrials {
				_, err := c.open()
				c.must(err)
			}
			c.start()
		},
		"c did not return": func(a, _ *host) { a.wait(turnTimeout) },
	} {
		t.Run(reason, func(t *testing.T) {
			a, b, c := three(t, nil)
			policy := a.file("policy.yaml", "old")
			a.up(settings.Values{"audit-policy-file": {policy}})
			a.converge()

			a.must(os.WriteFile(policy, []byte("new"), 0o600))
			a.start()
			b.poll()
			b.start()
			c.poll()
			fail(a, c)
			a.converge()
			a.expect("audit-policy-file", "old")
			if state := b.server.State(); !strings.Contains(state.RolledBack, reason) || len(state.Waiting) > 0 {
				t.Errorf("afterwards: %+v", state)
			}

			a.start().converge()
			a.expect("audit-policy-file", "old")
		})
	}
}

func TestAServerThatCouldNotStartAgainKeepsRunning(t *testing.T) {
	a, b, _ := three(t, nil)
	b.obstacle = errors.New("kubelet.yaml is invalid")
	a.up(settings.Values{admission: {a.file("admission.yaml", "{}")}})
	a.must(b.server.step(t.Context()))
	a.converge()
	a.expect(admission, "")
	state := a.server.State()
	if !strings.Contains(state.RolledBack, "kubelet.yaml") || !strings.Contains(strings.Join(state.Differences, ""), "is not in effect") {
		t.Errorf("afterwards: %+v", state)
	}
}

func TestALostKeyDoesNotKeepServersDown(t *testing.T) {
	_, b, _ := three(t, settings.Values{class: {"old"}})
	_, err := b.kv.Put(t.Context(), EtcdKey, "k8s:enc:secretbox:v1:lost:")
	b.must(err)
	b.server, err = b.open()
	b.must(err)
	b.server.Confirm(t.Context())
	if b.expect(class, "old"); !errors.Is(b.server.err, etcdrecord.ErrUnreadable) {
		t.Errorf("b reports %+v", b.server.State())
	}
}

func TestOneKillDoesNotRollBack(t *testing.T) {
	a, b, _ := three(t, nil)
	a.up(settings.Values{class: {"new"}})
	b.poll()
	_, err := b.open()
	b.must(err)
	b.start().converge()
	a.expect(class, "new")
}

func TestAServerThatWasDownStartsWithTheChange(t *testing.T) {
	a, b, c := three(t, settings.Values{class: {"old"}})
	c.server = nil
	a.up(settings.Values{class: {"new"}})
	b.converge()
	if waiting := a.server.State().Waiting; !slices.Equal(waiting, []string{"c"}) {
		t.Errorf("waiting for %v", waiting)
	}
	a.wait(absenceTimeout)
	a.poll()
	a.expectDifference("c is down, and gets the change of --" + class)

	c.up(nil) // passes the value that it knows
	c.expect(class, "new")
	c.converge()
	c.expect(class, "new")
}

// The data of earlier releases has no record, or one that marks a server as independent.
func TestAServerThatNeverHadTheClustersSettingsAddsItsOwn(t *testing.T) {
	const audiences = "api-audiences"
	for name, start := range map[string]func(a, b *host){
		"one after the other": func(a, b *host) { a.start(); b.start() },
		"together": func(a, b *host) {
			late, err := b.open() // both find no record
			b.must(err)
			a.start()
			b.server = late
			late.Confirm(t.Context())
		},
		"marked": func(a, b *host) {
			a.must(a.start().server.update(t.Context(), func(r *record, _ view) error {
				own := set{audiences: {Text: b.flags[audiences]}}.digests()
				r.Servers[b.name] = report{Running: own, Seen: own, Independent: true}
				return nil
			}))
			b.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			a, b := f.add("a", settings.Values{class: {"of-a"}}), f.add("b", settings.Values{audiences: {"of-b"}})
			start(a, b)
			f.converge()
			f.expect(class, "of-a")
			f.expect(audiences, "of-b")

			a.up(settings.Values{audiences: {"new"}})
			f.converge()
			b.start().converge() // its flag is no longer a change
			f.expect(audiences, "new")
		})
	}
}

func TestRestore(t *testing.T) {
	f := newFleet(t)
	a := f.add("a", settings.Values{class: {"old"}, "scheduler-config": {f.file("scheduler.yaml", "profiles")}}).start()
	backup, err := f.kv.Get(t.Context(), EtcdKey)
	f.must(err)
	restore := func() {
		_, err := f.kv.Put(t.Context(), EtcdKey, string(backup.Kvs[0].Value))
		f.must(err)
	}

	a.up(settings.Values{class: {"new"}})
	restore()
	a.start().expect(class, "new")

	restore()
	empty := f.add("a", settings.Values{class: {"old"}}).start()
	f.expect("scheduler-config", "profiles")
	empty.up(nil)
	empty.start().expect("scheduler-config", "profiles")
	empty.up(settings.Values{"scheduler-config": nil})
	f.expect("scheduler-config", "")
}

func TestASingleServerRunsWithItsFlags(t *testing.T) {
	a := newFleet(t).add("a", nil).start()
	if got, err := a.kv.Get(t.Context(), EtcdKey); err != nil || got.Count > 0 {
		t.Errorf("a start with the defaults has waited for a write (%v)", err)
	}
	a.complete = true
	for _, text := range []string{"one", "", "two", "one"} {
		a.flags = settings.Values{class: strings.Fields(text)}
		a.start().expect(class, text)
		if a.poll() || persist.WithOverrides(a.layout, nil) != nil {
			t.Fatal("the server restarts, or overrides its saved settings")
		}
	}
}

func TestAReloadedFileReachesTheOthers(t *testing.T) {
	a, b, _ := three(t, nil)
	a.must(os.WriteFile(a.layout.Authentication(), []byte("one"), 0o600))
	a.start().converge()
	b.up(nil)
	a.expect(authn, "one")

	a.must(os.WriteFile(a.layout.Authentication(), []byte("two"), 0o600))
	if a.poll() {
		t.Fatal("the server that has reloaded the file restarts")
	}
	a.converge()
	a.expect(authn, "two")

	a.must(os.Remove(a.layout.Authentication()))
	a.start().converge()
	a.expect(authn, "")

	// A server that has only a copy can reset it.
	a.must(os.WriteFile(a.layout.Authentication(), []byte("three"), 0o600))
	a.start().converge()
	if flag := persist.WithOverrides(b.layout, nil)[authn]; !persist.IsDefaultCopy(b.layout, flag) {
		t.Errorf("b shows %q", flag)
	}
	b.up(settings.Values{authn: nil})
	b.converge()
	a.expect(authn, "")
}

func TestAnotherVersionWaitsForAllServers(t *testing.T) {
	_, b, c := three(t, nil)
	b.otherVersion, c.server = true, nil
	if b.poll() {
		t.Fatal("b restarts while c is down")
	}
	c.start()
	if !b.poll() {
		t.Fatal("b keeps its version")
	}
}

func TestAChangeThatDisruptsPodsIsReported(t *testing.T) {
	const issuer = "service-account-issuer"
	a, _, _ := three(t, nil)
	a.up(settings.Values{class: {"new"}, issuer: {"https://new.example"}})
	if got := a.server.State().Differences; len(got) != 1 || !strings.Contains(got[0], "--"+issuer+" disrupts running pods") {
		t.Errorf("during the rollout: %q", got)
	}
	a.converge()
	if got := a.server.State().Differences; len(got) > 0 {
		t.Errorf("afterwards: %q", got)
	}
}

func TestARemovedServerOfAnExternalEtcdIsForgotten(t *testing.T) {
	a, b, c := three(t, settings.Values{class: {"old"}})
	var removed bool
	b.server.Members = func() []string { return nil }
	b.server.Removed = func(context.Context, string) bool { return removed }
	b.poll()

	b.otherVersion, c.server = true, nil
	if b.poll() {
		t.Fatal("b restarts while c is only down")
	}
	if removed = true; !b.poll() {
		t.Fatal("b waits for a server that was removed")
	}
	b.otherVersion = false
	b.start()

	// If it returns after all, its flags undo nothing.
	a.up(settings.Values{class: {"new"}})
	a.converge()
	c.start().converge()
	a.expect(class, "new")
}

func (h *host) expectDifference(want string) {
	h.Helper()
	if got := h.server.State().Differences; !strings.Contains(strings.Join(got, "\n"), want) {
		h.Errorf("%s reports %q, want %q", h.name, got, want)
	}
}

// An earlier release drops the flags that it does not know from the saved settings.
func TestAMissingFlagChangesNothing(t *testing.T) {
	for _, servers := range []int{1, 2} {
		f := newFleet(t)
		flags := settings.Values{class: {"old"}, admission: {f.file("admission.yaml", "{}")}}
		a := f.add("a", flags).start()
		if servers > 1 {
			f.join("b")
			a.complete = true
		}

		a.flags = nil
		a.start().converge()
		f.expect(class, "old")
		f.expect(admission, "{}")
		if shown := persist.WithOverrides(a.layout, nil); !shown.Has(class) || !shown.Has(admission) {
			t.Errorf("with %d servers, commands see %v, want both settings", servers, shown)
		}

		a.up(settings.Values{class: nil})
		f.converge()
		f.expect(class, "")
		f.expect(admission, "{}")
	}
}

func TestAnEmptyFlagInAUnitResetsASettingOnce(t *testing.T) {
	a, b, _ := three(t, settings.Values{class: {"old"}})
	a.flags, a.named = nil, []string{class}
	a.start().converge()
	a.expect(class, "")

	b.up(settings.Values{class: {"new"}})
	b.converge()
	a.start().converge()
	a.expect(class, "new")
}

func TestAServerThatDoesNotTakeItsTurnIsSkipped(t *testing.T) {
	a, b, c := three(t, nil)
	a.up(settings.Values{class: {"new"}})
	b.poll()
	b.start()
	a.wait(absenceTimeout)
	if a.poll(); !slices.Equal(a.server.State().Waiting, []string{"c"}) {
		t.Errorf("a does not wait for c: %+v", a.server.State())
	}

	a.wait(idleTimeout)
	if a.poll(); a.server.record.Rollout != nil {
		t.Error("the rollout is still waiting")
	}
	a.wait(idleTimeout)
	a.expectDifference("c has not restarted for the change of --" + class)
	c.start().expect(class, "new")
}

func TestASetThatLeavesNoRoomForTheNextIsRejected(t *testing.T) {
	const policy = "audit-policy-file"
	noise := make([]byte, 400_000)
	_, _ = rand.Read(noise) // never fails
	large := hex.EncodeToString(noise)

	a, _, _ := three(t, nil)
	a.up(settings.Values{policy: {a.file("policy.yaml", large)}})
	a.converge()
	if got := a.server.State().RolledBack; !strings.Contains(got, "shorten the file of --"+policy) || a.value(policy) != "" {
		t.Errorf("a uses the file, or reports %q", got)
	}
	a.up(settings.Values{class: {"new"}})
	a.converge()
	a.expect(class, "new")

	// A single server accepts the file, which can be replaced when there are more.
	a, _, _ = three(t, settings.Values{policy: {a.file("policy.yaml", large)}})
	a.up(settings.Values{class: {"new"}})
	if got := a.server.State().RolledBack; !strings.Contains(got, "shorten the file of --"+policy) {
		t.Errorf("a reports %q, want a rejection", got)
	}
	a.up(settings.Values{class: {"new"}, policy: {a.file("policy.yaml", "small")}})
	a.converge()
	a.expect(class, "new")
	a.expect(policy, "small")
}

func TestAChangeThatCannotBeStoredIsReported(t *testing.T) {
	a, _, _ := three(t, nil)
	a.flags = settings.Values{class: {"new"}}
	s, err := a.open()
	a.must(err)
	a.server = s

	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if s.Confirm(cancelled); !s.State().Unsaved {
		t.Errorf("a reports %+v, want an unsaved change", s.State())
	}
	if a.converge(); s.State().Unsaved {
		t.Error("the change is still reported as unsaved")
	}
	a.expect(class, "new")
}

// After a rollback, the record may have a setting that this release lacks.
func TestOnlyAChangeOfALaterSettingIsRejected(t *testing.T) {
	a, b, _ := three(t, nil)
	later := func(text string) set { return set{"of-a-later-release": {Text: []string{text}}} }
	a.must(a.server.update(t.Context(), func(r *record, _ view) error {
		r.Current = r.Current.with(later("kept"))
		return nil
	}))
	a.converge()
	a.up(settings.Values{class: {"new"}})
	a.converge()
	a.expect(class, "new")

	a.must(a.server.update(t.Context(), func(r *record, _ view) error {
		r.Rollout = &change{Next: r.Current.with(later("changed")), By: "a"}
		return nil
	}))
	b.poll()
	if _, err := b.open(); err == nil || !strings.Contains(err.Error(), "does not have the setting --of-a-later-release") {
		t.Errorf("got %v, want a rejection", err)
	}
}
