package trust

import "io/fs"

// Owner returns -1, as os.Geteuid does on Windows.
func Owner(fs.FileInfo) int { return -1 }

// Group returns -1, as os.Getegid does on Windows.
func Group(fs.FileInfo) int { return -1 }
