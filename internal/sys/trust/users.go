package trust

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/sys/userns"

	"github.com/proa-project/proa/internal/sys/account"
)

// Env is the environment variable that lists further trusted users, as UIDs separated by commas, or "all".
const Env = "PROA_TRUSTED_UIDS"

// OverflowUID is the apparent owner of files whose owner is not mapped into this user namespace.
const OverflowUID = 65534

// Users is a set of UIDs.
type Users []int

// everyone stands for all local users in Users. It makes every path trusted, whatever its owner and mode.
const everyone, everyoneName = -1, "all"

// ParseUID parses an item of Env.
func ParseUID(text string) (uid int, ok bool) {
	if text = strings.TrimSpace(text); text == everyoneName {
		return everyone, true
	}
	id, err := strconv.ParseUint(text, 10, 32)
	return int(id), err == nil && id != math.MaxUint32 // MaxUint32 is an unset login UID
}

// CheckEnv returns an error if Env has an item that ParseUID rejects.
func CheckEnv() error {
	for item := range strings.SplitSeq(os.Getenv(Env), ",") {
		if _, ok := ParseUID(item); !ok && strings.TrimSpace(item) != "" {
			return fmt.Errorf("$%s: %.40q is not a UID: use numbers separated by commas, as `id -u USER` prints them, or %q", Env, item, everyoneName)
		}
	}
	return nil
}

// FormatUID is the inverse of ParseUID.
func FormatUID(uid int) string {
	if uid == everyone {
		return everyoneName
	}
	return strconv.Itoa(uid)
}

func (u Users) has(uid int) bool { return slices.Contains(u, uid) || slices.Contains(u, everyone) }

// Current returns root, this process's user, the user who became root to run it, and the users in Env.
func Current() Users {
	login, _ := os.ReadFile("/proc/self/loginuid") // identifies the caller of su; missing in kernels without audit
	users := Users{0, os.Geteuid()}
	for _, id := range append(strings.Split(os.Getenv(Env), ","), Caller(), string(login)) {
		if uid, ok := ParseUID(id); ok {
			users = append(users, uid)
		}
	}
	// In a user namespace, the host's root cannot be told from its other users.
	if userns.RunningInUserNS() {
		users = append(users, OverflowUID)
	}
	slices.Sort(users)
	return slices.Compact(users)
}

// Caller returns the UID of the user who invoked sudo, pkexec or doas, or "".
func Caller() string {
	id := cmp.Or(os.Getenv("SUDO_UID"), os.Getenv("PKEXEC_UID"))
	if name := os.Getenv("DOAS_USER"); id == "" && name != "" {
		if u, err := account.ByName(name); err == nil {
			return u.Uid
		}
	}
	return id
}

// Add makes this process and its children trust more users.
func Add(users Users) error {
	for _, uid := range users {
		if slices.Contains(Current(), uid) {
			continue
		}
		if err := os.Setenv(Env, strings.TrimPrefix(os.Getenv(Env)+","+FormatUID(uid), ",")); err != nil {
			return err
		}
	}
	return nil
}

// CheckOwner returns an *Error if the file at path, which info describes, belongs to another user.
func CheckOwner(path string, info fs.FileInfo) error {
	if os.Geteuid() != 0 || Current().has(Owner(info)) {
		return nil
	}
	return &Error{Path: path, Owner: Owner(info)}
}

// ownGroup reports whether gid is the private group of one of the users. Write access for such a group is harmless, and
// is common because systems with user private groups use the umask 002.
func (u Users) ownGroup(gid uint32) bool {
	if gid == 0 {
		return true
	}
	group, err := account.GroupByID(strconv.Itoa(int(gid)))
	if err != nil {
		// A container has no entries for the owner of a volume. A private group usually has its user's number.
		return slices.Contains(u, int(gid))
	}
	return slices.ContainsFunc(u, func(uid int) bool {
		user, err := account.ByID(strconv.Itoa(uid))
		return err == nil && user.Gid == group.Gid && user.Username == group.Name
	})
}
