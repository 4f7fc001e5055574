package lifecycle

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
)

func TestDeleteEphemeralAPIServer(t *testing.T) {
	dir := t.TempDir()
	l := layout.Layout{Data: filepath.Join(dir, "data"), Run: filepath.Join(dir, "run")}
	for _, dir := range []string{l.Data, l.Run} {
		if err := os.MkdirAll(filepath.Join(dir, "etcd"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 { // the second time there is nothing
		if err := deleteEphemeral(config.Config{Layout: l, APIOnly: true}); err != nil {
			t.Fatal(err)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v %v", left, err)
	}
}
