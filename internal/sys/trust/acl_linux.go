package trust

import (
	"encoding/binary"
	"errors"
	"syscall"
)

// aclAdmitsOthers reports whether a file's ACL grants write access to another user or group. The format is that of
// linux/posix_acl_xattr.h.
func (u Users) aclAdmitsOthers(path string) bool {
	const headerSize, entrySize, namedUser, namedGroup, write = 4, 8, 0x02, 0x08, 0x02
	acl := make([]byte, 4096)
	n, err := syscall.Getxattr(path, "system.posix_acl_access", acl)
	if err != nil {
		return errors.Is(err, syscall.ERANGE)
	}
	for i := headerSize; i+entrySize <= n; i += entrySize {
		tag, permissions, id := acl[i], acl[i+2], binary.LittleEndian.Uint32(acl[i+4:])
		if permissions&write != 0 && (tag == namedUser && !u.has(int(id)) || tag == namedGroup && !u.ownGroup(id)) {
			return true
		}
	}
	return false
}
