package standing

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

// nodes parses "NAME[ REPORT]". Names that start with s are servers, and a trailing ! marks a node that is not Ready.
func nodes(texts ...string) (all []*v1.Node) {
	for _, text := range texts {
		name, report, _ := strings.Cut(text, " ")
		name, unready := strings.CutSuffix(name, "!")
		n := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{ReportAnnotation: report}}}
		if name[0] == 's' {
			n.Labels = map[string]string{nodemeta.ControlPlaneRole: ""}
		}
		if !unready {
			n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue}}
		}
		all = append(all, n)
	}
	return all
}

func describe(t Table) string {
	r := Report{}
	for name, e := range t {
		r[name] = e.Standing
	}
	return r.String()
}

func TestAgree(t *testing.T) {
	for name, c := range map[string]struct {
		nodes []*v1.Node
		want  string
	}{
		"two observers":           {nodes("a c=silent", "b c=silent", "c"), "c=silent"},
		"one server of three":     {nodes("s c=silent", "b", "c"), ""},
		"one observer, repeating": {nodes("a c=silent,c=silent", "b", "c"), ""},
		"the accused itself":      {nodes("a c=silent", "b", "c c=silent"), ""},
		"an observer is gone":     {nodes("a c=silent", "b! c=silent", "c"), ""},
		"the milder report":       {nodes("a c=silent", "b c=recovering", "c"), "c=recovering"},
		"the accused hits back":   {nodes("a c=silent", "b c=silent", "c a=silent,b=silent"), "c=silent"},
		"unknown words and nodes": {nodes("a c=stopping,x=silent,,=", "b c=stopping,x=silent", "c"), ""},
		"past the limit":          {nodes("a 1,2,3,4,5,c=silent", "b c=silent", "c"), ""},
		"two nodes, the server":   {nodes("s a=silent", "a"), "a=silent"},
		"two nodes, the agent":    {nodes("s", "a s=silent"), ""},
		"two nodes, both":         {nodes("s a=silent", "a s=silent"), ""},
		"two nodes, after a flap": {nodes("s a=recovering", "a s=recovering"), "a=recovering"},
		"equal sides": {
			nodes("a c=silent,d=silent", "b c=silent,d=silent", "c a=silent,b=silent", "d a=silent,b=silent"), "",
		},
		"unequal sides": {nodes(
			"a d=silent,e=silent", "b d=silent,e=silent", "c d=silent,e=silent",
			"d a=silent,b=silent,c=silent", "e a=silent,b=silent,c=silent"), "d=silent,e=silent"},
	} {
		if got := describe(Agree(c.nodes)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAStopNoticeEndsWithTheNodesNetwork(t *testing.T) {
	all := nodes("a", "b")
	a := all[0]
	a.Annotations[nodemeta.PingKey] = "first"
	running := a.DeepCopy()
	a.Annotations[StopAnnotation] = StopNotice(a)
	if got := describe(Agree(all)); got != "a=stopping" || !Matters(running, a) {
		t.Errorf("after the notice: got %q, want a=stopping, and a change that matters", got)
	}

	stopped := a.DeepCopy()
	a.Annotations[nodemeta.PingKey] = "second"
	if got := describe(Agree(all)); got != "" || !Matters(stopped, a) {
		t.Errorf("after a start of the previous release: got %q, want nothing, and a change that matters", got)
	}
	if Matters(a, a.DeepCopy()) {
		t.Error("a heartbeat matters")
	}
}

func TestAccusedPutsTheMostReportedFirst(t *testing.T) {
	got := Accused(nodes("a b=silent,c=silent,d=silent,x=silent", "b c=recovering", "c", "d!"))
	if want := []string{"c", "b"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAnEndpointsNodeNameOverridesItsAddress(t *testing.T) {
	table := Table{"a": {Standing: Silent, Ranges: []netip.Prefix{netip.MustParsePrefix("10.42.1.0/24")}}}
	inside := netip.MustParseAddr("10.42.1.7")
	got := []Standing{table.Of("a", netip.Addr{}), table.Of("", inside), table.Of("b", inside), table.Of("", netip.MustParseAddr("10.42.2.7"))}
	if want := []Standing{Silent, Silent, Good, Good}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
