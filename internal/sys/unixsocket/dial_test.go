package unixsocket

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDialLongPaths(t *testing.T) {
	short := t.TempDir()
	long := filepath.Join(short, strings.Repeat("long", 30))
	if err := os.Mkdir(long, 0o700); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("unix", filepath.Join(short, "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := os.Rename(filepath.Join(short, "s"), filepath.Join(long, "s")); err != nil {
		t.Fatal(err)
	}
	c, err := Dial(t.Context(), filepath.Join(long, "s"))
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
}
