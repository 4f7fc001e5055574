package config

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLauncherSetting(t *testing.T) {
	path := filepath.Join(t.TempDir(), "runtimes.yaml")
	if only, err := LibcontainerOnly(path); only || err != nil {
		t.Errorf("without the file: %v, %v", only, err)
	}
	for text, want := range map[string]struct{ only, invalid bool }{
		"handlers: {}":            {},
		"launcher: fast":          {},
		"launcher: libcontainer":  {only: true},
		"launcher: runc":          {invalid: true},
		"launchers: libcontainer": {invalid: true},
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if only, err := LibcontainerOnly(path); only != want.only || (err != nil) != want.invalid {
			t.Errorf("%q: %v, %v", text, only, err)
		}
	}
}
