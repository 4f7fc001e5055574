package config

import (
	"os"
	"testing"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
)

func TestAPIPortSelection(t *testing.T) {
	for _, c := range []struct {
		kept   string
		config Config
		want   int
	}{
		{"", Config{}, DefaultAPIPort},
		{"", Config{Settings: settings.Settings{APIPort: 7}}, 7},
		{`{"apiPort": 8}`, Config{}, 8},
		{`{"apiPort": 8}`, Config{Settings: settings.Settings{APIPort: 7}}, 7},
		{`{"server": "https://a"}`, Config{}, 0},
		{"", Config{Settings: settings.Settings{Join: Join{Server: "https://a"}}}, 0},
	} {
		c.config.Layout = layout.Layout{Data: t.TempDir()}
		if c.kept != "" {
			if err := os.WriteFile(c.config.Layout.Cluster(), []byte(c.kept), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := APIPortOf(c.config); got != c.want {
			t.Errorf("%s %+v: %d, want %d", c.kept, c.config, got, c.want)
		}
	}
}
