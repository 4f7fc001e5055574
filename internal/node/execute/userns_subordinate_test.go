package execute

import (
	"os"
	"path/filepath"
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
