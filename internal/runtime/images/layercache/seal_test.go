package layercache

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Seals are stored. With another format, every cached layer would be read again or count as corrupt.
func TestSealFormat(t *testing.T) {
	dir := t.TempDir()
	shell(t, "umask 022; chmod 755 .; mkdir a; printf 123456789 >a/z; ln a/z B; ln -s a a-link; mkfifo a.fifo")(dir)
	var stamps, contents strings.Builder
	for _, file := range []struct{ name, mode, content string }{
		{"", "40755", ""},
		{"/B", "100644", "9 3808858755"},
		{"/a", "40755", ""},
		{"/a/z", "100644", "9 3808858755"},
		{"/a-link", "120777", "a"},
		{"/a.fifo", "10644", ""},
	} {
		var st unix.Stat_t
		must(t, unix.Lstat(dir+file.name, &st))
		fmt.Fprintf(&stamps, "%s\x00%d %d %d %d\x00", file.name, st.Ino, st.Mode, st.Size, st.Ctim.Nano())
		fmt.Fprintf(&contents, "%s\x00%s %d %d 0 %s\x00", file.name, file.mode, os.Geteuid(), os.Getegid(), file.content)
	}
	digest := func(text string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(text))) }
	want := seal{Stamp: digest(stamps.String()), Checksum: digest(contents.String())}
	if got, err := sealOf(t.Context(), dir); got != want || err != nil {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
