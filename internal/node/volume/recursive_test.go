package volume

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

func TestRecursiveReadOnlyFollowsTheRuntimeClass(t *testing.T) {
	m := &Manager{cfg: Config{
		Client: fake.NewClientset(
			&nodev1.RuntimeClass{ObjectMeta: metav1.ObjectMeta{Name: "fast"}, Handler: "crun"},
			&nodev1.RuntimeClass{ObjectMeta: metav1.ObjectMeta{Name: "sandboxed"}, Handler: "runsc"}),
		RecursiveReadOnly: func(handler string) bool { return handler == "" || handler == "crun" },
	}}
	for _, c := range []struct {
		class       string
		mode        v1.RecursiveReadOnlyMode
		want, fails bool
	}{
		{"", v1.RecursiveReadOnlyEnabled, true, false},
		{"fast", v1.RecursiveReadOnlyEnabled, true, false},
		{"sandboxed", v1.RecursiveReadOnlyIfPossible, false, false},
		{"sandboxed", v1.RecursiveReadOnlyEnabled, false, true},
		{"missing", v1.RecursiveReadOnlyIfPossible, false, true},
	} {
		pod := &v1.Pod{Spec: v1.PodSpec{RuntimeClassName: &c.class}}
		got, err := m.recursiveReadOnly(t.Context(), pod, &v1.VolumeMount{ReadOnly: true, RecursiveReadOnly: &c.mode})
		if got != c.want || (err != nil) != c.fails {
			t.Errorf("%+v: got %t, %v", c, got, err)
		}
	}
}
