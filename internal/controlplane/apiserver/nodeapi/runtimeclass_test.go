package nodeapi

import (
	"strings"
	"testing"

	nodev1 "k8s.io/api/node/v1"
)

func TestHandler(t *testing.T) {
	long := strings.Repeat("x", 64)
	for handler, want := range map[string]string{
		"runc": "",
		"":     `handler: Required value`,
		long:   `handler: Invalid value: "` + long + `": must be no more than 63 bytes`,
	} {
		got := ""
		if errs := checkRuntimeClass(&nodev1.RuntimeClass{Handler: handler}); len(errs) > 0 {
			got = errs.ToAggregate().Error()
		}
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
