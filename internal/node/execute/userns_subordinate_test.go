package execute

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPodsGetNoSubordinateIDsOfLocalUsers(t *testing.T) {
	etc := t.TempDir()
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(etc, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	u := openUserns(t, t.TempDir(), 0)
	u.subordinate = []string{filepath.Join(etc, "subuid"), filepath.Join(etc, "subgid")}
	write("subuid", "ann:100000:65536\n\nbroken\nkubelet:65536:7208960\n")
	expectRange(t, u, "a", idRange{3, 1})
	write("subgid", "lxd:262144:1000000000\n") // added later, and longer than a thousand blocks
	expectRange(t, u, "b", idRange{15263, 1})
	expectRange(t, u, "a", idRange{3, 1})
}

func TestNewPodsAreConfinedToTheKubeletUsersIDs(t *testing.T) {
	dir, etc := t.TempDir(), t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(etc, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	expectRange(t, openUserns(t, dir, 0), "old", idRange{1, 1})
	u := openUserns(t, dir, 0)
	u.passwd = file("passwd", "kubelet:x:990:990::/:/bin/false\n")
	u.subordinate = []string{
		file("subuid", "kubelet:655359:655360\nann:720896:1\n"), // blocks 10 to 18; ann has a part of 11
		file("subgid", "990:524288:327681\n"),                   // blocks 8 to 12
	}
	expectRange(t, u, "old", idRange{1, 1})
	expectRange(t, u, "a", idRange{10, 1})
	expectRange(t, u, "b", idRange{12, 1})
	if got, err := u.allocate("c"); err == nil || !strings.Contains(err.Error(), "user kubelet") {
		t.Errorf("with all IDs in use: %v, %v", got, err)
	}
	u.release("a")
	expectRange(t, u, "c", idRange{10, 1})
}
