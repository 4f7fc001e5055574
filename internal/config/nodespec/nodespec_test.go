package nodespec

import (
	"strings"
	"testing"
)

func TestInvalidNodesAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		"33": "from 1 to 32", "[]": "from 1 to 32", "[a, b]": "such as", "[{role: worker}]": `unknown key "role"`,
		"[{name: ..}]": "node name", "[{name: worker-1}, {}]": "two nodes", "[{labels: [a]}]": "map of strings",
		"[{ports: [80]}]": "port mapping", "[{ports: ['0:1']}]": "port mapping", "[{ports: ['1:65536']}]": "port mapping",
		"[{ports: ['1:2']}, {ports: ['0.0.0.0:1:3']}]": "mapped twice",
		"[{mounts: ['a:b']}]":                          "not a mount", "[{mounts: ['a:/b:r0']}]": "not a mount", "[{mounts: ['a:/b', 'c:/b/']}]": "mounted twice",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestInnermostMountApplies(t *testing.T) {
	mounts, err := ParseMounts([]string{"/inner:/data/sub:ro", "/outer:/data", "C:/src:/src"})
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/data/": "/outer:/data/", "/data/sub/x": "/inner/x:/data/sub/x:ro", "/database": "/database:/database", "/src": "C:/src:/src",
	} {
		if got, _ := mounts.Resolve(path); got.String() != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}
