package archive

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"filippo.io/age"

	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/filelock"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/trust"
	"github.com/proa-project/proa/internal/userdata/disk"
)

// File is where a backup is to be written.
type File struct {
	Path    string
	Reserve diskspace.Reserve
	// Recipients, if there are any, encrypt the file. Its content is checked before that.
	Recipients []age.Recipient
	// Index tells the contents of the file at Path, and learns those of the new one.
	Index Index
	// Kept, if set, receives the new name of an earlier backup that may have the only copy of a volume, and the reason.
	Kept func(path, reason string)
	FS   disk.FS
}

// Write writes a backup, reads it back to check it, and returns its size. It replaces an existing backup once the new one is
// complete, by the rule in replace.go.
func (f File) Write(write func(io.Writer) error) (int64, error) {
	if err := checkTarget(f.Path, f.Index); err != nil {
		return 0, err
	}
	size, err := f.replace(write)
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return 0, fmt.Errorf("backup: %w\nNo backup was written. Free some space, or specify a file on another disk", err)
	case err != nil:
		return 0, fmt.Errorf("backup: %w", err)
	}
	return size, f.FS.SyncDir(filepath.Dir(f.Path))
}

func (f File) replace(write func(io.Writer) error) (size int64, _ error) {
	file, err := createUnfinished(f.Path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	defer func() { _ = f.FS.Remove(file.Name()) }() // fails after the rename, which is fine

	written := &readBack{file: file, guarded: f.Reserve.Guard(file, file)}
	fresh, err := checkWhile(func(toCheck io.Writer) error {
		if len(f.Recipients) == 0 {
			written.to = toCheck
			return write(written)
		}
		written.to = io.Discard
		return Encrypt(written, f.Recipients, func(w io.Writer) error { return write(io.MultiWriter(toCheck, w)) })
	})
	if err != nil {
		return 0, err
	}

	if err := f.FS.Do("sync", file.Name(), file.Sync); err != nil {
		return 0, err
	}
	indexed := f.Index.note(file.Name(), fresh)
	err = f.install(file.Name(), fresh)
	if err != nil && indexed != "" && fspath.Exists(file.Name()) {
		_ = os.Remove(indexed) // otherwise it expires
	}
	return written.size, err
}

// readBack appends to a file, and passes on what the file then has.
type readBack struct {
	file        *os.File
	guarded, to io.Writer
	size        int64
	buffer      []byte
}

func (r *readBack) Write(p []byte) (int, error) {
	if n, err := r.guarded.Write(p); err != nil {
		return n, err
	}
	disk.StartWriteback(r.file, r.size, int64(len(p)))

	r.buffer = slices.Grow(r.buffer[:0], len(p))[:len(p)]
	if _, err := r.file.ReadAt(r.buffer, r.size); err != nil {
		return 0, fmt.Errorf("read back %s: %w", r.file.Name(), err)
	}
	r.size += int64(len(p))
	return r.to.Write(r.buffer)
}

// checkTarget returns an error if a rename to path would replace anything but a backup or an empty file, or if another
// user controls the path.
func checkTarget(path string, x Index) error {
	link, _ := os.Readlink(path) // empty unless path is a symlink
	switch info, err := os.Stat(path); {
	case err == nil && info.IsDir():
		return fmt.Errorf("backup: %s is a directory: specify a file name", path)
	case err == nil && !info.Mode().IsRegular(), strings.HasPrefix(link, "/proc/"):
		return fmt.Errorf("backup: %s is not a regular file: specify a file name", path)
	case err == nil && info.Size() > 0:
		return checkReplaceable(path, x)
	}
	return trust.CheckTarget(path)
}

// checkReplaceable accepts a corrupt backup too, which would otherwise stop all later ones. It is then kept.
func checkReplaceable(path string, x Index) error {
	f, err := trust.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := ReadInfo(f); err != nil && !errors.Is(err, ErrEncrypted) && x.find(path) == nil && !endsEarly(f) {
		return fmt.Errorf("backup: %s exists and is not a backup: remove it, or specify another file", path)
	}
	return nil
}

// endsEarly reports whether a file begins as a backup does, but is truncated before the metadata can be read.
func endsEarly(f io.ReaderAt) bool {
	const zstdMagic, maxBlock = "\x28\xb5\x2f\xfd", 128 << 10

	start := make([]byte, len(zstdMagic))
	if _, err := f.ReadAt(start, 0); err != nil || string(start) != zstdMagic {
		return false
	}
	plain, err := decompress(io.NewSectionReader(f, 0, 2*maxBlock))
	if err != nil {
		return false
	}
	defer plain.Close()
	_, err = plain.Read(start)
	return errors.Is(err, io.ErrUnexpectedEOF)
}

var unfinishedName = regexp.MustCompile(`.\.[A-Z2-7]{8}` + regexp.QuoteMeta(Unfinished) + `$`)

// createUnfinished creates a locked temporary file next to path, and removes those of killed backups. It never opens
// an existing file for writing, because that may belong to another user or to a concurrent backup.
func createUnfinished(path string) (*os.File, error) {
	removeUnfinished(filepath.Dir(path))

	for {
		f, err := os.OpenFile(path+"."+rand.Text()[:8]+Unfinished, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
		if err != nil {
			return nil, err
		}
		// On a filesystem without locks, no backup takes the file for abandoned either.
		if filelock.Lock(f) != nil || fspath.Exists(f.Name()) {
			return f, nil
		}
		_ = f.Close() // another backup has removed it before it was locked
	}
}

// removeUnfinished removes the temporary files in dir that no backup is writing, whichever name they were to get.
func removeUnfinished(dir string) {
	entries, _ := os.ReadDir(dir) // creating the new file reports an invalid directory
	for _, e := range entries {
		if !e.Type().IsRegular() || !unfinishedName.MatchString(e.Name()) {
			continue
		}
		path := filepath.Join(dir, e.Name())
		f, err := trust.Open(path)
		if err != nil { // it is another user's
			continue
		}
		if filelock.TryLockShared(f) == nil {
			_ = os.Remove(path)
		}
		_ = f.Close()
	}
}
