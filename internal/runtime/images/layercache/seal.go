package layercache

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash"
	"hash/crc32"
	"io/fs"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/idlecopy"
)

// seal records the state of a layer's files, to detect accidental changes, such as those of a cleaner that deletes old
// files. As in Git's index, contents are read again only if the inodes have changed.
type seal struct {
	Stamp    string `json:"stamp,omitempty"`    // covers the files' names, inode numbers and ctimes
	Checksum string `json:"checksum,omitempty"` // covers their names, modes, owners and contents
}

func sealOf(ctx context.Context, dir string) (s seal, err error) {
	if s.Stamp, err = digestTree(ctx, dir, appendStamp); err == nil {
		s.Checksum, err = digestTree(ctx, dir, checksums{}.append)
	}
	return s, err
}

// describer appends the description of a file to buf.
type describer func(buf []byte, path string, st *unix.Stat_t) ([]byte, error)

// digestTree hashes the name and the description of each file in dir, in the order of filepath.WalkDir.
func digestTree(ctx context.Context, dir string, describe describer) (string, error) {
	var st unix.Stat_t
	if err := unix.Lstat(dir, &st); err != nil {
		return "", &fs.PathError{Op: "lstat", Path: dir, Err: err}
	}
	d := treeDigest{root: dir, describe: describe, hash: sha256.New()}
	err := d.add(ctx, dir, &st)
	return fmt.Sprintf("%.16x", d.hash.Sum(nil)), err
}

type treeDigest struct {
	root     string
	describe describer
	hash     hash.Hash
	buf      []byte
}

// add hashes a file, or a directory and everything below it.
func (d *treeDigest) add(ctx context.Context, path string, st *unix.Stat_t) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	d.buf = append(d.buf[:0], path[len(d.root):]...)
	if d.buf, err = d.describe(append(d.buf, 0), path, st); err != nil {
		return err
	}
	d.hash.Write(append(d.buf, 0))
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		return nil
	}
	entries, stats, err := statEntries(path)
	if err != nil {
		return err
	}
	for i, name := range entries {
		if err := d.add(ctx, path+"/"+name, &stats[i]); err != nil {
			return err
		}
	}
	return nil
}

// statEntries returns the sorted names in a directory and their attributes. Each container's start waits for this, so
// the directory's path is resolved only once.
func statEntries(path string) ([]string, []unix.Stat_t, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	dir := os.NewFile(uintptr(fd), path)
	defer dir.Close()
	entries, err := dir.Readdirnames(0)
	if err != nil {
		return nil, nil, err
	}
	slices.Sort(entries)
	stats := make([]unix.Stat_t, len(entries))
	for i, name := range entries {
		if err := unix.Fstatat(fd, name, &stats[i], unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return nil, nil, &fs.PathError{Op: "lstat", Path: path + "/" + name, Err: err}
		}
	}
	return entries, stats, nil
}

func appendStamp(buf []byte, _ string, st *unix.Stat_t) ([]byte, error) {
	buf = strconv.AppendUint(buf, st.Ino, 10)
	for _, n := range []int64{int64(st.Mode), st.Size, st.Ctim.Nano()} {
		buf = strconv.AppendInt(append(buf, ' '), n, 10)
	}
	return buf, nil
}

// checksums holds the checksums of regular files by inode, because one file may have thousands of hard links.
type checksums map[uint64]string

func (known checksums) append(buf []byte, path string, st *unix.Stat_t) (_ []byte, err error) {
	var content string
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFLNK:
		content, err = os.Readlink(path)
	case unix.S_IFREG:
		if content = known[st.Ino]; content == "" {
			content, err = fileChecksum(path)
			known[st.Ino] = content
		}
	}
	return fmt.Appendf(buf, "%o %d %d %d %s", st.Mode, st.Uid, st.Gid, st.Rdev, content), err
}

// fileChecksum returns the size and the CRC-32C of a regular file.
func fileChecksum(path string) (string, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	hash := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	size, err := idlecopy.Copy(hash, f) // unlike io.Copy, it allocates no large buffer per file
	return fmt.Sprint(size, hash.Sum32()), err
}
