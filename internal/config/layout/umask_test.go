package layout

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestModesDoNotDependOnTheCallersUmask(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	for _, inherited := range []int{0, 0o077} {
		syscall.Umask(inherited)
		ResetUmask()
		dir := filepath.Join(t.TempDir(), "dir")
		if err := os.Mkdir(dir, 0o777); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
			t.Errorf("umask %03o: %v, %v, want mode 0755", inherited, info, err)
		}
	}
}
