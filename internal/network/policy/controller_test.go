//go:build linux

package policy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	k8stesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/kube/copymark"
	"github.com/proa-project/proa/internal/kube/fake"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/network/nft"
)

// memoryFilter keeps the table in memory. Like the real one, it keeps changes that fail.
type memoryFilter struct {
	*nft.Table
	err error
}

func (f *memoryFilter) Apply(changes ...*nft.Change) error {
	for _, c := range changes {
		f.Table.Apply(c)
	}
	return f.err
}

var server = Attachment{Sandbox: "s", ID: "server-uid", Namespace: "shop", Name: "server", Addrs: []netip.Addr{netip.MustParseAddr("10.42.0.2")}}

// testController returns a ready controller with the server pod attached. Tests call its event handlers directly.
func testController(t *testing.T) (*Controller, *memoryFilter, *record.FakeRecorder) {
	t.Helper()
	factory, filter, events := informer.New(fake.NewClientset()), &memoryFilter{Table: nft.NewTable(testTable)}, record.NewFakeRecorder(10)
	c, err := New(Config{
		ClusterID: "test", Node: "here", Informers: factory, Pods: informer.Pods(factory).Informer(), DNS: []Resolver{testDNS},
		API: fake.NewClientset().NetworkingV1(), Filter: filter, Recorder: events, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	close(c.ready)
	if err := c.Attach(t.Context(), server); err != nil {
		t.Fatal(err)
	}
	return c, filter, events
}

func serverIsIsolated(t *testing.T, c *Controller, f *memoryFilter) bool {
	t.Helper()
	if err := errors.Join(c.apply(), f.Check()); err != nil {
		t.Fatal(err)
	}
	return f.Elements[string(ingress)+podMap][nft.Key(server.Addrs[0])] != nil
}

func TestMirrorPodAffectsOnlyStaticPodWithSameName(t *testing.T) {
	c, filter, _ := testController(t)
	closed := policyWith()
	closed.Spec.PodSelector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: "open", Operator: metav1.LabelSelectorOpDoesNotExist}}
	c.setPolicy(closed, true)
	for _, mirror := range []struct {
		namespace, name string
		isolated        bool
	}{{"tenant", "server", true}, {"shop", "other", true}, {"shop", "server", false}} {
		c.setPod(&v1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: mirror.namespace, Name: mirror.name, UID: "mirror-uid", Labels: map[string]string{"open": ""},
				Annotations: map[string]string{v1.MirrorPodAnnotationKey: server.ID},
			},
			Spec: v1.PodSpec{NodeName: "here"},
		}, true)
		if got := serverIsIsolated(t, c, filter); got != mirror.isolated {
			t.Errorf("after mirror pod %s/%s: isolated %t", mirror.namespace, mirror.name, got)
		}
	}
}

func TestUnenforceablePolicyDeniesAllAndIsReported(t *testing.T) {
	for name, o := range unenforceable() {
		c, filter, events := testController(t)
		c.setPolicy(policyWith(networking.NetworkPolicyIngressRule{}), true) // its previous version allowed everything
		serverIsIsolated(t, c, filter)
		c.setPolicy(o, true)
		if !serverIsIsolated(t, c, filter) || len(filter.Chains["ingress-shop/big"].Rules) > 0 {
			t.Errorf("%s: connections are allowed", name)
		}
		if len(events.Events) != 1 || !strings.Contains(<-events.Events, "RulesRejected") {
			t.Errorf("%s: no event", name)
		}
	}
}

func TestNoPodIsAttachedUntilRulesAreInstalled(t *testing.T) {
	c, filter, _ := testController(t)
	filter.err = errors.New("rejected by the kernel")
	if err := c.Attach(t.Context(), server); !errors.Is(err, filter.err) {
		t.Errorf("got %v", err)
	}
}

func TestAPodOfACopyWaitsForThePolicyThatIsolatesIt(t *testing.T) {
	mark := map[string]string{copymark.Key: "shop"}
	ordinary := &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "n"}}
	copied := &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "n", Annotations: mark}}
	isolating := &networking.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "closed", Labels: mark}}
	other := &networking.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "other"}}

	const never = time.Hour
	for _, row := range []struct {
		seen, api string
		wait      time.Duration
	}{
		{"ordinary", "down", 0},
		{"", "open", 0},
		{"copy policy", "down", 0},
		{"policy other", "down", 0},
		{"copy", "open", 0},
		{"copy policy allow", "open", 0},
		{"", "down", never},
		{"copy", "down", never},
		{"", "isolated", never},
		{"copy other", "isolated", never},
		{"ordinary copy", "isolated", never},
		{"ordinary delete", "isolated", never},
		{"copy policy allow", "isolated", never},
		{"copy late", "isolated", time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			api := fake.NewClientset(other)
			switch row.api {
			case "isolated":
				api = fake.NewClientset(other, isolating)
			case "down":
				api.PrependReactor("*", "*", func(k8stesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("down") })
			}
			c, _, _ := testController(t)
			c.copies.api = api.NetworkingV1()

			events := map[string]func(){
				"ordinary": func() { c.setNamespace(ordinary, true) },
				"delete":   func() { c.setNamespace(ordinary, false) },
				"copy":     func() { c.setNamespace(copied, true) },
				"other":    func() { c.setPolicy(other, true) },
				"policy":   func() { c.setPolicy(isolating, true) },
				"allow":    func() { c.setPolicy(isolating, false) },
				"late":     func() { time.AfterFunc(time.Minute, func() { c.setPolicy(isolating, true) }) },
			}
			for event := range strings.FieldsSeq(row.seen) {
				events[event]()
			}

			ctx, cancel := context.WithTimeout(t.Context(), never)
			defer cancel()
			began := time.Now()
			err := c.Attach(ctx, Attachment{Namespace: "n", InAPI: true})
			waited := time.Since(began)
			if waited.Truncate(lastCopyRetry) != row.wait || row.wait == 0 && waited > 0 || (err != nil) != (row.wait == never) {
				t.Errorf("%+v: got %v after %v", row, err, waited)
			}
			if row.seen == "ordinary" && len(api.Actions()) > 0 {
				t.Errorf("a pod of a known namespace sent %v, want no request", api.Actions())
			}
		})
	}
}

func TestPoliciesBeyondTheBudgetOfTheirNamespaceAllowNothing(t *testing.T) {
	c, filter, events := testController(t)
	var all []*networking.NetworkPolicy
	for i := range namespaceBudget + 1 {
		all = append(all, policyWith(networking.NetworkPolicyIngressRule{From: selectors(maxSelectors)}))
		all[i].Name = fmt.Sprint(i)
		c.setPolicy(all[i], true)
	}
	last := fmt.Sprint("ingress-shop/", namespaceBudget)
	if !serverIsIsolated(t, c, filter) || len(filter.Chains[last].Rules) > 0 || len(filter.Chains["ingress-shop/0"].Rules) == 0 || len(events.Events) != 1 {
		t.Errorf("%d events, and the last policy has the rules %v", len(events.Events), filter.Chains[last].Rules)
	}
	c.setPolicy(all[0], false)
	if !serverIsIsolated(t, c, filter) || len(filter.Chains[last].Rules) == 0 {
		t.Error("the last policy stays rejected although it fits now")
	}
}

func TestAfterARebootAStaticPodWaitsForThePoliciesThatSelectedIt(t *testing.T) {
	file := filepath.Join(t.TempDir(), "subjects.json")
	boot := func() *Controller {
		running, _, _ := testController(t)
		running.config.SubjectsFile = file
		c, err := New(running.config)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	expect := func(when, namespace, app string, starts bool) {
		t.Helper()
		pod := server
		pod.Static, pod.Namespace, pod.Labels = true, namespace, map[string]string{"app": app}
		if err := boot().Attach(cancelled, pod); (err == nil) != starts {
			t.Errorf("%s: a pod of %s in %s gets the error %v, want it to start: %t", when, app, namespace, err, starts)
		}
	}
	remember := func(policies ...*networking.NetworkPolicy) {
		t.Helper()
		c := boot()
		for _, o := range policies {
			c.setPolicy(o, true)
		}
		if err := c.subjects.save(); err != nil {
			t.Fatal(err)
		}
	}

	expect("on a new node", "shop", "db", true)
	closed := policyWith()
	closed.Spec.PodSelector = metav1.LabelSelector{MatchLabels: map[string]string{"app": "db"}}
	remember(closed)
	expect("with a policy", "shop", "db", false)
	expect("with a policy", "shop", "web", true)
	expect("with a policy", "other", "db", true)
	remember()
	expect("after its deletion", "shop", "db", true)

	if err := os.WriteFile(file, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect("with a corrupt file", "other", "web", false)
	remember()
	expect("after the next sync", "other", "web", true)
}
