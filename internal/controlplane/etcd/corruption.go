package etcd

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"
)

// ErrCorrupt means that the member can't start from the files in its directory.
var ErrCorrupt = errors.New("etcd's files are corrupt")

func databaseFile(dir string) string { return filepath.Join(dir, "member", "snap", "db") }

// checkFiles detects corruption that would make etcd exit the process: a missing or truncated database, or an empty
// write-ahead log. A new directory is valid.
func checkFiles(dir string) error {
	logs, err := filepath.Glob(filepath.Join(dir, "member", "wal", "*.wal"))
	if err != nil || len(logs) == 0 {
		return err
	}
	for _, path := range logs {
		if info, err := os.Stat(path); err == nil && info.Size() == 0 {
			return fmt.Errorf("%w: %s is empty", ErrCorrupt, path)
		}
	}
	db := databaseFile(dir)
	need, err := databaseSize(db)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s is missing", ErrCorrupt, db)
	}
	if err != nil {
		return err
	}
	if info, err := os.Stat(db); err != nil || info.Size() < need {
		return fmt.Errorf("%w: %s is truncated: expected at least %d bytes", ErrCorrupt, db, need)
	}
	return nil
}

// These constants describe the layout of a bbolt meta page; each file has two. A 16-byte page header is followed by the
// magic number, version, page size, flags, root bucket, freelist, page count and transaction ID.
const (
	metaMagic      = 0xED0CDAED
	metaOffset     = 16
	metaSize       = 64
	pageSizeOffset = 8
	pagesOffset    = 40
	txOffset       = 48
)

// databaseSize returns the size that a bbolt file must have, from its latest valid meta
// page.
func databaseSize(path string) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var size int64
	var latest uint64
	for _, page := range []int64{0, int64(os.Getpagesize())} {
		meta := make([]byte, metaSize)
		if _, err := f.ReadAt(meta, page+metaOffset); err != nil || binary.NativeEndian.Uint32(meta) != metaMagic {
			continue
		}
		if tx := binary.NativeEndian.Uint64(meta[txOffset:]); size == 0 || tx > latest {
			latest = tx
			size = int64(binary.NativeEndian.Uint64(meta[pagesOffset:])) * int64(binary.NativeEndian.Uint32(meta[pageSizeOffset:]))
		}
	}
	if size == 0 {
		return 0, fmt.Errorf("%w: %s is not a database", ErrCorrupt, path)
	}
	return size, nil
}

// explainStart wraps a member's startup error in ErrCorrupt, unless it is a system call error.
func explainStart(dir string, err error) error {
	if _, system := errors.AsType[syscall.Errno](err); system {
		return err
	}
	return fmt.Errorf("%w: %s: %w", ErrCorrupt, dir, err)
}

// recoverCorruption turns a panic during member startup into ErrCorrupt. etcd panics on unexpected content, and a
// truncated file causes a fault in mapped memory. The caller must defer the returned function.
func recoverCorruption(dir string, err *error) func() {
	before := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(before)
		if cause := recover(); cause != nil {
			*err = fmt.Errorf("%w: %s: %v", ErrCorrupt, dir, cause)
		}
	}
}
