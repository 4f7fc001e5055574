package podlog

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"testing"
)

// Whatever a log file contains, every tail of it can be read and is the end of the whole.
func FuzzRead(f *testing.F) {
	const stamp = "2026-11-22T22:52:43.123456789Z "
	log := stamp + "stdout P a\n" + stamp + "stderr F b\n" + stamp + "stdout F c\nnoise\n" + stamp + "stdout F\n" + stamp + "stdout P:x d"
	for _, tail := range []int64{0, 1, 2, 1 << 62, math.MaxInt64} {
		f.Add([]byte(log), tail)
	}
	path := filepath.Join(f.TempDir(), "0.log")
	f.Fuzz(func(t *testing.T, log []byte, tail int64) {
		if err := os.WriteFile(path, log, 0o600); err != nil {
			t.Fatal(err)
		}
		var all, end bytes.Buffer
		if err := Read(t.Context(), path, Options{}, &all, nil); err != nil {
			t.Fatal(err)
		}
		if err := Read(t.Context(), path, Options{Tail: &tail, lastSegment: 64}, &end, nil); err != nil {
			t.Fatal(err)
		}
		if !bytes.HasSuffix(all.Bytes(), end.Bytes()) || tail > int64(len(log)) && end.Len() != all.Len() {
			t.Errorf("the last %d lines of %q are %q", tail, &all, &end)
		}
	})
}

func TestALogIsNotReadThroughALink(t *testing.T) {
	path, outside := filepath.Join(t.TempDir(), "0.log"), filepath.Join(t.TempDir(), "other.log")
	write(t, outside, "2026-11-22T22:52:43Z stdout F outside\n")
	if err := os.Symlink(outside, path); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := Read(t.Context(), path, Options{}, &out, nil); out.Len() > 0 {
		t.Errorf("got %q, %v", &out, err)
	}
}
