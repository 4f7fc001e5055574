package layout

import "syscall"

// ResetUmask sets the process's umask to 022. Commands call it before they create a cluster's files: containers see some of
// those files, and must be able to traverse some of the directories.
func ResetUmask() { syscall.Umask(0o022) }
