package extractor

import (
	"fmt"
	"syscall"

	"github.com/proa-project/proa/internal/sys/beneath"
)

// setOwner fails unless the file then has that owner and group. SMB and many FUSE filesystems accept chown and ignore it, and
// the file's user could then not write it. An ID of -1 is left unchanged.
func setOwner(file *beneath.Handle, uid, gid int) error {
	if err := file.Chown(uid, gid); err != nil {
		return err
	}

	isWanted := func(user, group int) bool { return (uid < 0 || user == uid) && (gid < 0 || group == gid) }
	if before := file.Info().Sys().(*syscall.Stat_t); isWanted(int(before.Uid), int(before.Gid)) {
		return nil
	}
	user, group, err := file.Owner()
	if err == nil && !isWanted(user, group) {
		return fmt.Errorf("the filesystem ignores chown, so its owner would be %d:%d instead of %d:%d: use one that keeps owners",
			user, group, uid, gid)
	}
	return err
}
