package atomicfile

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// TestOverwrite writes texts of growing and shrinking sizes, over a file that was removed
// or truncated too, and reads each one back.
func TestOverwrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "record")
	for i, size := range []int{10, 100, 20, maxInPlace, maxInPlace + 1, 10, 3 * maxInPlace, 30} {
		switch i {
		case 2:
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		case 3:
			if err := os.Truncate(path, 0); err != nil {
				t.Fatal(err)
			}
		}
		text := bytes.Repeat([]byte{byte('a' + i)}, size)
		given := append(text, 'x')[:size] // the slice has spare capacity after the text
		if err := Overwrite(path, given); err != nil {
			t.Fatal(err)
		}
		if given[:size+1][size] != 'x' {
			t.Errorf("write %d: changed the caller's array behind the text", i)
		}
		got, err := os.ReadFile(path)
		if err != nil || !bytes.Equal(bytes.TrimRight(got, " "), text) {
			t.Errorf("write %d: %d bytes came back, %v", i, len(got), err)
		}
	}
}

// TestOverwriteKeepsTheFile checks that a small text is written in place.
func TestOverwriteKeepsTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "record")
	stat := func() os.FileInfo {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		return info
	}
	if err := Overwrite(path, []byte("1")); err != nil {
		t.Fatal(err)
	}
	before := stat()
	if err := Overwrite(path, []byte("22")); err != nil {
		t.Fatal(err)
	}
	if after := stat(); !os.SameFile(before, after) || after.Mode().Perm() != 0o600 {
		t.Errorf("another file, or for others too: %v", after.Mode())
	}
}
