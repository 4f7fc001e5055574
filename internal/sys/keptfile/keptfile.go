// Package keptfile names an earlier backup that is kept when a new one takes its place. The command and the client of a
// cluster in a container must agree on that name.
package keptfile

import (
	"fmt"
	"io/fs"
	"os"
)

// Name returns the first choice of a name for the file at path.
func Name(path string, file fs.FileInfo) string {
	return path + ".kept-" + file.ModTime().UTC().Format("2006-01-02T15-04-05Z")
}

// Find returns a name that no other file has. If an interrupted command has already kept the file, as isCopy reports,
// it returns that name and true.
func Find(path string, file fs.FileInfo, isCopy func(name string, found fs.FileInfo) bool) (name string, isKept bool) {
	name = Name(path, file)
	for n := 2; ; n++ {
		found, err := os.Lstat(name)
		if err != nil { // creating the file reports any other problem than its absence
			return name, false
		}
		if isCopy(name, found) {
			return name, true
		}
		name = fmt.Sprint(Name(path, file), "-", n)
	}
}
