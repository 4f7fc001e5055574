package config

import (
	"reflect"
	"strings"
	"testing"
)

func TestRuntimeSocket(t *testing.T) {
	for _, c := range []struct{ flag, file, before, want string }{
		{"", "", "", ""},
		{"", "", "unix:///b", "unix:///b"},
		{"", "unix:///f", "unix:///b", "unix:///f"},
		{"/run/x.sock", "unix:///f", "unix:///b", "unix:///run/x.sock"},
		{"own", "unix:///f", "unix:///b", ""},
	} {
		if got := RuntimeSocket(c.flag, c.file, c.before); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestPluginSettings(t *testing.T) {
	used := CNI{ConfDir: "/etc/cni/net.d", PluginDirs: []string{"/plugins"}}
	for name, c := range map[string]struct {
		flags, before CNI
		runtime       string
		want          CNI
		wantErr       string
	}{
		"nothing":            {},
		"a directory":        {flags: CNI{ConfDir: "/conf"}, want: CNI{ConfDir: "/conf", PluginDirs: pluginDirs}},
		"as before":          {before: used, want: used},
		"other plugins":      {flags: CNI{PluginDirs: []string{"/b"}}, before: used, want: CNI{ConfDir: used.ConfDir, PluginDirs: []string{"/b"}}},
		"back":               {flags: CNI{ConfDir: builtIn}, before: used},
		"plugins alone":      {flags: CNI{PluginDirs: []string{"/b"}}, wantErr: "needs --cni-conf-dir"},
		"a relative path":    {flags: CNI{ConfDir: "net.d"}, wantErr: `not "net.d"`},
		"with containerd":    {flags: CNI{ConfDir: "/conf"}, runtime: "unix:///c.sock", wantErr: "using its own configuration"},
		"then on containerd": {before: used, runtime: "unix:///c.sock"},
	} {
		got, err := ResolveCNI(c.flags, c.before, c.runtime)
		if c.wantErr != "" {
			if err == nil || !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("%s: got %v, want %q", name, err, c.wantErr)
			}
		} else if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, %v, want %+v", name, got, err, c.want)
		}
	}
}
