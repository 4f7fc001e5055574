package trust

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// maxLinks is the kernel's limit on symbolic links in a path.
const maxLinks = 40

// step is a component of a resolved path.
type step struct {
	path string
	info fs.FileInfo
	// hidden means that other users cannot enter one of the parents, so the component's mode is irrelevant.
	hidden bool
}

// Check resolves path as the kernel does, and returns an *Error if anyone but the users can change or replace its file.
func (u Users) Check(path string) error {
	last, err := u.resolve(path)
	if failed := new(fs.PathError); errors.As(err, &failed) {
		return &fs.PathError{Op: "open", Path: path, Err: failed.Err}
	}
	if err == nil && last.info.Mode()&(fs.ModeDevice|fs.ModeSocket|fs.ModeSymlink) == 0 && u.othersCanWrite(last) {
		return &Error{Path: last.path, Writable: true}
	}
	return err
}

// resolve checks the owners of all components and the modes of all but the last, which it returns.
func (u Users) resolve(path string) (step, error) {
	if !filepath.IsAbs(path) {
		dir, err := syscall.Getwd()
		if err != nil {
			return step{}, err
		}
		path = dir + "/" + path // not cleaned, because ".." may follow a link
	}
	root, err := os.Lstat("/")
	if err != nil {
		return step{}, err
	}
	steps, rest := []step{{path: "/", info: root}}, strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		dir, name := steps[len(steps)-1], rest[0]
		rest = rest[1:]
		if name == ".." {
			steps = steps[:max(1, len(steps)-1)]
		}
		if name == "" || name == "." || name == ".." {
			continue
		}
		next, err := u.enter(dir, name)
		if err != nil {
			return next, err
		}
		if next.info.Mode()&fs.ModeSymlink == 0 {
			steps = append(steps, next)
			continue
		}
		// A descriptor such as /dev/stdin refers to a file that the caller has already opened.
		if descriptor, _ := filepath.Match("/proc/*/fd", dir.path); descriptor && len(rest) == 0 {
			return next, nil
		}
		if links++; links > maxLinks {
			return next, &fs.PathError{Path: path, Err: syscall.ELOOP}
		}
		target, err := os.Readlink(next.path)
		if err != nil {
			return next, err
		}
		if filepath.IsAbs(target) {
			steps = steps[:1]
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return steps[len(steps)-1], nil
}

// enter looks up a name, and checks that other users neither own nor can replace it.
func (u Users) enter(dir step, name string) (next step, err error) {
	// In a sticky directory, users cannot replace each other's entries.
	if dir.info.IsDir() && dir.info.Mode()&fs.ModeSticky == 0 && u.othersCanWrite(dir) {
		return next, &Error{Path: dir.path, Writable: true}
	}
	next = step{path: filepath.Join(dir.path, name), hidden: dir.hidden || dir.info.Mode()&0o011 == 0}
	if next.info, err = os.Lstat(next.path); err == nil && !u.has(Owner(next.info)) {
		err = &Error{Path: next.path, Owner: Owner(next.info)}
	}
	return next, err
}

func (u Users) othersCanWrite(s step) bool {
	switch mode := s.info.Mode(); {
	case s.hidden || u.has(everyone) || mode&0o022 == 0: // with an ACL, the group's bits are its mask
		return false
	case mode&0o002 != 0:
		return true
	}
	// Distributions let an administrative group write to these: syslog on Ubuntu, staff on Debian.
	administered := s.path == "/var/log" || s.path == "/var/local" || strings.HasPrefix(s.path+"/", "/usr/local/")
	return !administered && !u.ownGroup(uint32(Group(s.info))) || u.aclAdmitsOthers(s.path)
}
