package settings

import (
	"strings"
	"testing"
)

func valuesOf(flags string) Values {
	v := Values{}
	for flag := range strings.FieldsSeq(flags) {
		name, value, _ := strings.Cut(flag[2:], "=")
		v[name] = append(v[name], value)
	}
	return v
}

func TestInherit(t *testing.T) {
	current := valuesOf("--max-pods=7 --addons=ingress --node-name=a --encryption-provider-config=/e --pod-encryption=required")
	for reset, want := range map[string]string{
		"":         "--encryption-provider-config=/e --max-pods=7",
		"max-pods": "--encryption-provider-config=/e",
		"all":      "--addons=none --encryption-provider-config=/e",
		"encryption-provider-config pod-encryption": "--max-pods=7 --pod-encryption=auto",
	} {
		if got, err := Inherit(current, strings.Fields(reset)); err != nil || got.String() != want {
			t.Errorf("reset %q: got %v, %v; want %s", reset, got, err, want)
		}
	}
	if _, err := Inherit(current, []string{"node-name"}); err == nil {
		t.Error("a reset of the node's name was ignored")
	}
}

func TestChanges(t *testing.T) {
	for _, c := range []struct{ running, recorded, wanted, want string }{
		{"--max-pods=7", "", "--max-pods=7", ""},
		{"--max-pods=7", "", "--max-pods=8", "--max-pods=8"},
		{"--max-pods=7", "", "", "--reset=max-pods"},
		{"--server=x --ca-hash=y --node-name=a", "--node-name=a", "", ""},
		{"", "--api-port=7000", "--api-port=7000 --addons=none", ""},
		{"", "", "--addons=ingress", "--addons=ingress"},
		{"", "--addons=ingress", "--addons=none", "--addons=none"},
		{"--addons=none", "--addons=ingress", "--addons=ingress", "--addons=ingress"}, // during its removal
	} {
		if got := Changes(valuesOf(c.running), valuesOf(c.recorded), valuesOf(c.wanted)).String(); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
