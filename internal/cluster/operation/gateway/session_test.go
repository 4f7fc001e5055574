package gateway

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyTheDirectoriesOfKilledSessionsAreRemoved(t *testing.T) {
	tmp := t.TempDir()
	for _, dir := range []string{"session-1/backups", "session-2", "other"} {
		if err := os.MkdirAll(filepath.Join(tmp, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	removeScratch(filepath.Join(tmp, "session-"))
	if left, err := os.ReadDir(tmp); err != nil || len(left) != 1 || left[0].Name() != "other" {
		t.Errorf("got %v, %v; want only the other directory", left, err)
	}
}
