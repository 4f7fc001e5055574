package volume

import (
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestRecursiveReadOnlyFollowsTheRuntimeHandler(t *testing.T) {
	m := &Manager{cfg: Config{
		RecursiveReadOnly: func(handler string) bool { return handler == "" || handler == "crun" },
	}}
	for _, c := range []struct {
		handler     string
		mode        v1.RecursiveReadOnlyMode
		want, fails bool
	}{
		{"", v1.RecursiveReadOnlyEnabled, true, false},
		{"crun", v1.RecursiveReadOnlyEnabled, true, false},
		{"runsc", v1.RecursiveReadOnlyIfPossible, false, false},
		{"runsc", v1.RecursiveReadOnlyEnabled, false, true},
	} {
		got, err := m.recursiveReadOnly(c.handler, &v1.VolumeMount{ReadOnly: true, RecursiveReadOnly: &c.mode})
		if got != c.want || (err != nil) != c.fails {
			t.Errorf("%+v: got %t, %v", c, got, err)
		}
	}
}
