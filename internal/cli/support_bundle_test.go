package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/sys/trust"
)

func TestSupportBundleBelongsToTheUserOfSudo(t *testing.T) {
	hosttest.NeedRoot(t)
	t.Setenv("SUDO_UID", "65534")
	path := filepath.Join(t.TempDir(), "bundle.tar.gz")
	if out, err := executeLine(t, "support-bundle --data-dir "+t.TempDir()+" "+path); err != nil {
		t.Fatal(out, err)
	}

	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if trust.Owner(info) != 65534 || info.Mode().Perm() != 0o600 {
		t.Errorf("the owner is %d, and the mode %v", trust.Owner(info), info.Mode())
	}
}
