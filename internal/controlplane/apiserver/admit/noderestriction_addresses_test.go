package admit

import (
	"context"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

func TestNodeCannotTakeTheKeyOrHostnameLabelOfAnother(t *testing.T) {
	node := func(name, key string) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{nodemeta.WireGuardKey: key}}}
	}
	taken, free := strings.Repeat("B", 42)+"A=", strings.Repeat("C", 42)+"A="
	other := node("other", taken)
	other.Labels = map[string]string{corev1.LabelHostname: "alias"}
	objects := NodeObjects{Nodes: func(context.Context) ([]*corev1.Node, error) { return []*corev1.Node{other}, nil }}
	for name, c := range map[string]struct {
		now, old *corev1.Node
		allowed  bool
	}{
		"own key":                 {node("n", free), node("n", ""), true},
		"copied key":              {node("n", taken), node("n", free), false},
		"copied key, respelled":   {node("n", taken[:42]+"B=\n"), node("n", free), false},
		"heartbeat":               {node("n", taken), node("n", taken), true},
		"new node":                {node("n", ""), &corev1.Node{}, true},
		"new node named as label": {node("alias", ""), &corev1.Node{}, false},
		"old node named as label": {node("alias", free), node("alias", ""), true},
	} {
		if err := restrictNodeIdentity(t.Context(), objects, c.now, c.old); (err == nil) != c.allowed {
			t.Errorf("%s: got %v, want allowed=%t", name, err, c.allowed)
		}
	}
}
