package migrate

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"testing"
)

func TestUnmarkedDirectory(t *testing.T) {
	for _, c := range []struct {
		link, cluster string
		want          bool
	}{
		{"/run/proa/0123abcd", "", true},
		{"/home/a/data/sockets/0123abcd", "", true},
		{"/run/other/0123abcd", "", false},
		{"/run/proa/notes", `{"node": "a"}`, false},
		{"elsewhere", `{"node": "a", "ranges": {}}`, true},
	} {
		dir := t.TempDir()
		if err := os.Symlink(c.link, filepath.Join(dir, "run")); err != nil {
			t.Fatal(err)
		}
		if got := UnmarkedDirectory(dir, []byte(c.cluster)); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestUnlistedUsersOwnAFileInTheirHome(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string][]int{me.HomeDir + "/.": {os.Getuid()}, me.HomeDir + "/no-such-file": nil, "/proc/self/stat": nil} {
		if got := UnlistedUsers(fmt.Appendf(nil, "[%q]", path)); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}

func TestPublicSharedMemory(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	err := PublicSharedMemory(dir)
	if info, _ := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("got %v, %v", info.Mode(), err)
	}
}
