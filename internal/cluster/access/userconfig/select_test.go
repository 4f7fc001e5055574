package userconfig

import (
	"os"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/config/layout"
)

func TestAMissingKubeconfigIsExplained(t *testing.T) {
	for saved, want := range map[string]string{
		`{"node": "a", "server": "https://192.0.2.1:6443", "pods": "10.42.1.0/24"}`: "of an agent",
		`{"node": "a", "server": "https://192.0.2.1:6443"}`:                         "has not finished joining",
		`{"node": "a"}`: "start it with",
		`{`:             "cluster.json can't be read",
	} {
		l := layout.Layout{Data: t.TempDir()}
		if err := os.WriteFile(l.Cluster(), []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := UseCluster(l); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", saved, err, want)
		}
	}
}
