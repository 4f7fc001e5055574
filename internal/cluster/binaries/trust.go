//go:build !release

package binaries

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/sys/account"
)

// trusted is a set of users whose files may be built and run.
type trusted []int

// overflowUID is the apparent owner of files whose owner is not mapped into this user namespace.
const overflowUID = 65534

// trustedUsers returns the users who may own the source that proa builds: root, the owner of this executable, and the
// calling user. The source path was recorded at compile time, so another user may have taken it over since.
func trustedUsers() trusted {
	users := trusted{0, os.Geteuid()}
	if owner, ok := ownerOf("/proc/self/exe"); ok {
		users = append(users, owner)
	}
	if caller, err := strconv.Atoi(os.Getenv("SUDO_UID")); err == nil {
		users = append(users, caller)
	}
	return users
}

func ownerOf(path string) (uid int, ok bool) {
	var stat syscall.Stat_t
	err := syscall.Stat(path, &stat)
	return int(stat.Uid), err == nil
}

// check returns an error if an untrusted user can change or replace the file at an absolute path.
func (t trusted) check(path string) error {
	if _, err := os.Stat(path); err != nil { // rejects symbolic link loops, on which checkStep would recurse forever
		return err
	}
	return t.checkStep(path, false)
}

// checkStep checks the directories above path, then path, and then the target if it is a symbolic link.
func (t trusted) checkStep(path string, ancestor bool) error {
	parent := filepath.Dir(path)
	if parent != path {
		if err := t.checkStep(parent, true); err != nil {
			return err
		}
	}
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	stat, mode := info.Sys().(*syscall.Stat_t), info.Mode()
	// In a rootless cluster's namespace, files of the host's root and of other users all appear to be owned by
	// overflowUID. Accept that owner for parent directories only.
	if unknown := ancestor && stat.Uid == overflowUID && rootless.Inside(); !unknown && !slices.Contains(t, int(stat.Uid)) {
		return fmt.Errorf("%s belongs to another user", path)
	}
	switch {
	case mode&fs.ModeSymlink != 0:
		target, err := linkTarget(path)
		if err != nil {
			return err
		}
		return t.checkStep(target, ancestor)
	case ancestor && mode&fs.ModeSticky != 0: // in a sticky directory, users cannot replace each other's entries
		return nil
	case mode&0o002 != 0, mode&0o020 != 0 && !t.ownsGroup(stat.Gid):
		return fmt.Errorf("%s is writable by other users", path)
	}
	return nil
}

// linkTarget returns the absolute path that a symbolic link names.
func linkTarget(link string) (string, error) {
	target, err := os.Readlink(link)
	if err != nil || filepath.IsAbs(target) {
		return filepath.Clean(target), err
	}
	dir, err := filepath.EvalSymlinks(filepath.Dir(link))
	return filepath.Join(dir, target), err
}

// ownsGroup reports whether gid is the private group of a trusted user. Write access for such a group is harmless, and
// is common because systems with user private groups use the umask 002.
func (t trusted) ownsGroup(gid uint32) bool {
	group, err := account.GroupByID(strconv.Itoa(int(gid)))
	return err == nil && slices.ContainsFunc(t, func(uid int) bool {
		u, err := account.ByID(strconv.Itoa(uid))
		return err == nil && u.Gid == group.Gid && u.Username == group.Name
	})
}
