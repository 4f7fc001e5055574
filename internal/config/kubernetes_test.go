package config

import (
	"testing"

	"github.com/proa-project/proa/internal/config/kubeversion"
)

func TestVersionAtTheNextStart(t *testing.T) {
	v := func(version string) kubeversion.Selection { return kubeversion.Selection{Version: version} }
	for name, c := range map[string]struct{ stored, applied, flag, want string }{
		"a cluster of an earlier release": {"", "", "", "1.37"},
		"which cannot be lowered":         {"", "", "1.36", ""},
		"no flag":                         {"1.34", "1.34", "", "1.34"},
		"raised":                          {"1.34", "1.34", "1.36", "1.36"},
		"lowered":                         {"1.35", "1.35", "1.34", ""},
		"raised by another server":        {"1.35", "1.34", "1.34", "1.35"},
		"raised again after a restore":    {"1.34", "1.35", "1.35", "1.35"},
	} {
		got, err := Cluster{Kubernetes: v(c.stored), KubernetesFlags: v(c.applied)}.KubernetesWith(v(c.flag))
		if (err != nil) != (c.want == "") || err == nil && got.Version != c.want {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}
