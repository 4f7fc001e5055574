package account

import (
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"
)

// useDirectory installs a getent that knows accounts that the host's files do not have.
func useDirectory(t *testing.T) {
	dir := t.TempDir()
	script := `#!/bin/sh
case "$*" in
"passwd 1873400007" | "passwd ann@corp" | "passwd ` + strconv.Itoa(os.Getuid()) + `") echo 'ann@corp:*:1873400007:1873400513:Ann:/home/corp/ann:/bin/sh' ;;
"group 1873400513") echo 'domain users:*:1873400513:' ;;
"passwd 1873400008") echo truncated:x ;;
*) exit 2 ;;
esac`
	if err := os.WriteFile(filepath.Join(dir, "getent"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
}

func TestAccountsOfADirectoryServiceAreFound(t *testing.T) {
	useDirectory(t)
	want := user.User{Username: "ann@corp", Uid: "1873400007", Gid: "1873400513", HomeDir: "/home/corp/ann"}
	for key, find := range map[string]func(string) (*user.User, error){want.Uid: ByID, want.Username: ByName} {
		if got, err := find(key); err != nil || *got != want {
			t.Errorf("%s: got %+v, %v", key, got, err)
		}
	}
	if got, err := GroupByID(want.Gid); err != nil || got.Name != "domain users" {
		t.Errorf("got the group %+v, %v", got, err)
	}
	for _, uid := range []string{"", "1873400008", "1873400009"} {
		if got, err := ByID(uid); err == nil {
			t.Errorf("%q: got %+v, want an error", uid, got)
		}
	}
}

func TestTheDirectoryServiceOverridesTheEnvironment(t *testing.T) {
	useDirectory(t)
	fromEnvironment := func(uid string) (*user.User, error) { return &user.User{Uid: uid, Username: "stale"}, nil }
	if got, err := findUser(fromEnvironment, strconv.Itoa(os.Getuid())); err != nil || got.Username != "ann@corp" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestLocalAccountsNeedNoGetent(t *testing.T) {
	t.Setenv("PATH", "")
	if got, err := ByID("0"); err != nil || got.Username != "root" {
		t.Errorf("got %+v, %v", got, err)
	}
}
