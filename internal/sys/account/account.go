// Package account looks up the host's users and groups. In a static binary, os/user reads only /etc/passwd and
// /etc/group; this package falls back to getent(1), which also queries LDAP, SSSD and systemd-homed.
package account

import (
	"context"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"time"
)

// Current returns the real user of this process.
func Current() (*user.User, error) { return ByID(strconv.Itoa(os.Getuid())) }

// ByID looks up a user by UID, given as a decimal string.
func ByID(uid string) (*user.User, error) { return findUser(user.LookupId, uid) }

// ByName looks up a user by login name.
func ByName(name string) (*user.User, error) { return findUser(user.Lookup, name) }

func findUser(inFile func(string) (*user.User, error), key string) (*user.User, error) {
	u, err := inFile(key)
	// If the current user is not in /etc/passwd, os/user makes up an entry from environment variables. Detect that case
	// by the empty Name, and ask getent instead.
	if err == nil && (u.Name != "" || u.Uid != strconv.Itoa(os.Getuid())) {
		return u, nil
	}
	if f := getent("passwd", key); len(f) == 7 {
		return &user.User{Username: f[0], Uid: f[2], Gid: f[3], HomeDir: f[5]}, nil
	}
	return u, err
}

// GroupByID looks up a group by GID, given as a decimal string.
func GroupByID(gid string) (*user.Group, error) {
	g, err := user.LookupGroupId(gid)
	if err == nil {
		return g, nil
	}
	if f := getent("group", gid); len(f) == 4 {
		return &user.Group{Name: f[0], Gid: f[2]}, nil
	}
	return nil, err
}

// timeout limits each getent call, because a directory server may be unreachable, as is common on laptops.
const timeout = 30 * time.Second

// getent returns the fields of an entry, or nil if there is none.
func getent(database, key string) []string {
	if key == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "getent", database, key).Output()
	if err != nil {
		return nil
	}
	return strings.Split(strings.TrimSpace(string(out)), ":")
}
