package beneath

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// maxXattr is the kernel's limit in bytes for an extended attribute's value, and for the list of names (xattr(7)).
const maxXattr = 64 << 10

// Chown changes the inode's owner and group. An ID of -1 is left unchanged.
func (h *Handle) Chown(uid, gid int) error {
	return h.wrap("chown", unix.Fchownat(h.fd(), "", uid, gid, unix.AT_EMPTY_PATH|unix.AT_SYMLINK_NOFOLLOW))
}

// Owner returns the owner and the group that the inode has now.
func (h *Handle) Owner() (uid, gid int, _ error) {
	var stat unix.Stat_t
	err := unix.Fstat(h.fd(), &stat)
	return int(stat.Uid), int(stat.Gid), h.wrap("stat", err)
}

// Chmod sets the permissions and the setuid, setgid and sticky bits. It does nothing for a symlink, which has none.
func (h *Handle) Chmod(mode fs.FileMode) error {
	if h.IsSymlink() {
		return nil
	}
	return h.wrap("chmod", os.Chmod(h.path(), mode))
}

// SetTimes sets the inode's access and modification times. Unlike os.Chtimes, it accepts any year.
func (h *Handle) SetTimes(accessed, modified time.Time) error {
	times := []unix.Timespec{
		{Sec: accessed.Unix(), Nsec: int64(accessed.Nanosecond())},
		{Sec: modified.Unix(), Nsec: int64(modified.Nanosecond())},
	}
	return h.wrap("chtimes", unix.UtimesNano(h.path(), times))
}

// Xattrs returns the inode's extended attributes, or nil if it has none.
func (h *Handle) Xattrs() (map[string]string, error) {
	if size, err := unix.Listxattr(h.path(), nil); errors.Is(err, unix.ENOTSUP) || err == nil && size == 0 {
		return nil, nil
	}
	buffer := make([]byte, maxXattr)
	size, err := unix.Listxattr(h.path(), buffer)
	if err != nil {
		return nil, h.wrap("listxattr", err)
	}
	all := map[string]string{}
	for name := range strings.FieldsFuncSeq(string(buffer[:size]), func(r rune) bool { return r == 0 }) {
		switch size, err := unix.Getxattr(h.path(), name, buffer); {
		case err == nil:
			all[name] = string(buffer[:size])
		case !errors.Is(err, unix.ENODATA): // ENODATA: the attribute was removed after it was listed
			return nil, h.wrap("getxattr", err)
		}
	}
	return all, nil
}

// HasXattr reports whether an extended attribute has the given value, apart from a terminating NUL.
func (h *Handle) HasXattr(name, value string) bool {
	buffer := make([]byte, len(value)+1)
	size, err := unix.Getxattr(h.path(), name, buffer)
	return err == nil && strings.TrimSuffix(string(buffer[:size]), "\x00") == value
}

// SetXattr sets an extended attribute of the inode.
func (h *Handle) SetXattr(name, value string) error {
	return h.wrap("setxattr", unix.Setxattr(h.path(), name, []byte(value), 0))
}

// RemoveXattr removes an extended attribute of the inode, if it has it.
func (h *Handle) RemoveXattr(name string) error {
	err := unix.Removexattr(h.path(), name)
	if errors.Is(err, unix.ENODATA) || errors.Is(err, unix.ENOTSUP) {
		return nil
	}
	return h.wrap("removexattr", err)
}
