package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestRuntimeHandlers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "runtimes.yaml")
	if got, err := RuntimeHandlers(path); got != nil || err != nil {
		t.Errorf("without a file: %v, %v", got, err)
	}
	for text, want := range map[string]any{
		"handlers: {plain: {path: /bin/sh}, vm: {path: /bin/sh, options: [--platform=kvm]}}": map[string][]string{
			"plain": {"/bin/sh"}, "vm": {"/bin/sh", "--platform=kvm"}},
		"handlers: {crun: {path: crun}}":            "path must be absolute",
		"handlers: {crun: {path: /no/such/crun}}":   "no such file",
		"handlers: {Crun: {path: /bin/sh}}":         `runtime handler "Crun"`,
		"handlers: {crun: {program: /bin/sh}}":      `unknown field "program"`,
		"handlers: {crun: {path: /etc/os-release}}": "permission denied",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := RuntimeHandlers(path)
		if message, fails := want.(string); fails {
			if err == nil || !strings.Contains(err.Error(), message) {
				t.Errorf("%s: %v, want %q", text, err, message)
			}
		} else if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}
