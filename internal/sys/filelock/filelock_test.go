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

func TestSharedAndByteLocks(t *testing.T) {
	path := t.TempDir() + "/lock"
	open := func() *os.File {
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	if err := errors.Join(LockShared(open()), TryLockShared(open()), TryLockByte(open(), 1), TryLockByte(open(), 2)); err != nil {
		t.Errorf("compatible locks: %v", err)
	}
	if err := TryLock(open()); !errors.Is(err, ErrLocked) {
		t.Errorf("an exclusive lock next to shared ones: %v", err)
	}
	if err := TryLockByte(open(), 1); !errors.Is(err, ErrLocked) {
		t.Errorf("a second lock on one byte: %v", err)
	}
}
