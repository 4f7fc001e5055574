package app

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/cli"
	"github.com/proa-project/proa/internal/config/layout"
)

func TestPluginSettings(t *testing.T) {
	used := cli.CNIConfig{ConfDir: "/etc/cni/net.d", PluginDirs: []string{"/plugins"}}
	for name, c := range map[string]struct {
		flags, before cli.CNIConfig
		runtime       string
		want          cli.CNIConfig
		says          string
	}{
		"nothing":            {},
		"a folder":           {flags: cli.CNIConfig{ConfDir: "/conf"}, want: cli.CNIConfig{ConfDir: "/conf", PluginDirs: pluginDirs}},
		"as before":          {before: used, want: used},
		"other plugins":      {flags: cli.CNIConfig{PluginDirs: []string{"/b"}}, before: used, want: cli.CNIConfig{ConfDir: used.ConfDir, PluginDirs: []string{"/b"}}},
		"back":               {flags: cli.CNIConfig{ConfDir: builtIn}, before: used},
		"plugins alone":      {flags: cli.CNIConfig{PluginDirs: []string{"/b"}}, says: "needs --cni-conf-dir"},
		"a relative path":    {flags: cli.CNIConfig{ConfDir: "net.d"}, says: `not "net.d"`},
		"with containerd":    {flags: cli.CNIConfig{ConfDir: "/conf"}, runtime: "unix:///c.sock", says: "by its own settings"},
		"then on containerd": {before: used, runtime: "unix:///c.sock"},
	} {
		got, err := pluginSettings(c.flags, c.before, c.runtime)
		if c.says != "" {
			if err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: got %v, want %q", name, err, c.says)
			}
		} else if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, %v, want %+v", name, got, err, c.want)
		}
	}
}

func TestNetworkIsNotReplacedUnderPods(t *testing.T) {
	dir := t.TempDir()
	l := layout.Layout{Data: filepath.Join(dir, "data"), Run: filepath.Join(dir, "run")}
	plugins := cli.CNIConfig{ConfDir: "/conf"}
	if err := checkNoPods(l, cli.CNIConfig{}, plugins); err != nil {
		t.Error(err)
	}
	for _, d := range []string{l.Network(), l.CNI()} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(d, "pod.json"), []byte(`{"runtime": {"NetNS": "/proc/self/ns/net"}}`), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range [][2]cli.CNIConfig{{{}, plugins}, {plugins, {}}} {
		if err := checkNoPods(l, c[0], c[1]); err == nil || !strings.Contains(err.Error(), "proa down") {
			t.Errorf("from %v to %v: got %v, want the way out", c[0], c[1], err)
		}
	}
	if err := checkNoPods(l, plugins, cli.CNIConfig{ConfDir: "/other"}); err != nil {
		t.Errorf("another folder: %v", err)
	}
}
