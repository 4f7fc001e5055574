package filelock

import (
	"os"
	"path/filepath"
	"testing"
)

func TestALeftoverLockFileIsNotHeld(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "lock"))
	if err != nil {
		t.Fatal(err)
	}
	if err := Lock(f); err != nil || !Held(f.Name()) {
		t.Errorf("not held after Lock: %v", err)
	}
	if f.Close(); Held(f.Name()) || Held(f.Name()+"-missing") {
		t.Error("held after Close")
	}
}
