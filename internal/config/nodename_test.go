package config

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/validation"
	"pgregory.net/rapid"
)

func TestNodeNameOfAHost(t *testing.T) {
	long := strings.Repeat("h", 64)
	for host, want := range map[string]string{
		"vm": "vm", "Host.Example.com": "host.example.com", "My_Server 01": "my-server-01", "-": "", "_a_._b_.": "a.b", long: long[:63], long[:62] + ".x": long[:62], "büro": "b-ro",
	} {
		if got := nodeNameOf(host); got != want {
			t.Errorf("%q: %q, want %q", host, got, want)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		name := nodeNameOf(rapid.StringN(0, 64, 64).Draw(t, "host"))
		if name != "" && len(validation.IsDNS1123Subdomain(name))+len(validation.IsValidLabelValue(name)) > 0 {
			t.Errorf("%q is no node name", name)
		}
	})
	if _, err := nodeName(long); err == nil {
		t.Error("a name that is too long for a label was accepted")
	}
}
