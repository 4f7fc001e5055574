package filelock

import (
	"context"
	"errors"
	"os"
	"testing"
)

func TestLockExcludesOthersUntilReleased(t *testing.T) {
	dir := t.TempDir()
	unlock, err := Dir(dir)
	if err != nil {
		t.Fatal(err)
	}
	other, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Wait(cancelled, other); !errors.Is(err, ErrLocked) {
		t.Errorf("while the lock is held: %v, want %v", err, ErrLocked)
	}
	go unlock()
	if err := Wait(t.Context(), other); err != nil {
		t.Errorf("after the release: %v", err)
	}
}
