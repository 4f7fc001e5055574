package tree

import "os"

// MakePrivate makes sure that dir exists and that only its owner can enter it, whoever created it.
// Containers can create set-user-ID files and devices in the trees below, and those work on the host.
func MakePrivate(dir string) error {
	const mode = 0o700
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	info, err := os.Stat(dir)
	if err != nil || info.Mode().Perm() == mode {
		return err
	}
	return os.Chmod(dir, mode)
}
