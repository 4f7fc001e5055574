package atomicfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// maxInPlace is the size up to which a file is written in place. The kernel copies a write
// within one page without interruption, so a killed process has written all of it or
// nothing.
const maxInPlace = 4096

// Overwrite replaces the content of the file at path, which gets mode 0600. Nothing is synced, so a power failure may
// leave partial content: use it for records about processes, which do not survive that either.
//
// An existing file of up to maxInPlace bytes is written in place, which takes a tenth of the time of a new file and a
// rename. If the new text is shorter, it is padded with spaces, so the format must allow trailing spaces, as JSON does.
func Overwrite(path string, text []byte) error {
	done, err := writeInPlace(path, text)
	if err == nil && !done {
		err = replace(path, text)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// writeInPlace writes text to an existing small file. It returns false if there is none.
func writeInPlace(path string, text []byte) (done bool, err error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	size := max(int64(len(text)), info.Size())
	if size > maxInPlace {
		return false, nil
	}
	spaces := bytes.Repeat([]byte{' '}, int(size)-len(text))
	_, err = f.WriteAt(append(text[:len(text):len(text)], spaces...), 0)
	return true, err
}

func replace(path string, text []byte) error {
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
