package extractor

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/userdata/entry"
)

// DefaultACL is the extended attribute of a directory from which new files inherit their ACL.
const DefaultACL = "system.posix_acl_default"

const accessACL = "system.posix_acl_access"

// SetAttributes gives a file the attributes of an entry. It begins with the owner, because chown clears setuid bits and capabilities.
func (x *Extractor) SetAttributes(file *beneath.Handle, header *tar.Header) error {
	if err := setOwner(file, header.Uid, header.Gid); err != nil {
		return err
	}

	mode := header.FileInfo().Mode()
	for name, value := range entry.Xattrs(header) {
		switch err := file.SetXattr(name, value); {
		case err == nil:
		case !x.cannotHold(err):
			return fmt.Errorf("extended attribute %q: %w", name, err)
		default:
			x.lose(header.Name, name)
			if name == accessACL { // the group's bits are the ACL's mask, which may allow more than the group had
				mode &^= 0o070
			}
		}
	}
	return errors.Join(file.Chmod(mode), file.SetTimes(cmp.Or(header.AccessTime, header.ModTime), header.ModTime))
}

// cannotHold reports whether an error of setxattr(2) is about the attribute. ext4 reports a large one as it does a full disk.
func (x *Extractor) cannotHold(err error) bool {
	errno, _ := errors.AsType[unix.Errno](err)
	if errno != unix.ENOSPC {
		return slices.Contains([]unix.Errno{unix.E2BIG, unix.ERANGE, unix.ENOTSUP, unix.EINVAL, unix.EPERM}, errno)
	}
	var disk unix.Statfs_t
	return unix.Statfs(x.disk, &disk) == nil && disk.Bavail > uint64(entry.MaxXattrs/disk.Bsize)
}

// maxLosses limits the warnings about extended attributes. A filesystem may support none at all.
const maxLosses = 20

func (x *Extractor) lose(file, attribute string) {
	switch lost := x.lost.Add(1); {
	case lost <= maxLosses:
		slog.Warn("Not restoring an extended attribute that the filesystem cannot hold", "file", file, "attribute", attribute)
	case lost == maxLosses+1:
		slog.Warn("Not naming further extended attributes that the filesystem cannot hold")
	}
}
