package nodenet

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

func TestUnencryptedTrafficBetweenHostsIsReported(t *testing.T) {
	node := func(name string, ready v1.ConditionStatus) *v1.Node {
		return &v1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Status:     v1.NodeStatus{Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: ready}}},
		}
	}
	self, old := node("self", v1.ConditionTrue), node("old", v1.ConditionTrue)
	joined, down := node("joined", v1.ConditionTrue), node("down", v1.ConditionUnknown)
	local := node("local", v1.ConditionTrue)
	local.Labels = map[string]string{nodemeta.LocalNode: "true"}

	for name, c := range map[string]struct {
		peers          []*v1.Node
		lacksWireGuard bool
		want           string
	}{
		"a host without WireGuard": {[]*v1.Node{old, joined, down}, true, "to joined, old is not encrypted: this host has no WireGuard"},
		"a peer without WireGuard": {[]*v1.Node{old, down}, false, "to old is not encrypted: their kernels have no WireGuard"},
		"a local node":             {[]*v1.Node{local}, true, ""},
		"many peers":               {[]*v1.Node{old, old, old, old, old, old, old}, true, "old and 2 more"},
	} {
		got := encryptionWarning(self, c.peers, c.lacksWireGuard)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
