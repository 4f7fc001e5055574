package extractor

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/entry"
)

// Extractor writes files below a directory. It sets the attributes of directories last, so that their contents change no
// time and inherit no ACL. It is not for concurrent use.
type Extractor struct {
	Root *beneath.Root
	// Uncached makes a large file reuse a few pages of the page cache. That is faster than filling new ones, and leaves the cache
	// to running pods, but the file's first reader must wait for the disk.
	Uncached bool

	disk string // the path of Root
	dirs []*tar.Header

	// entered are the directories from below root to that of the previous entry, which most entries share. Resolving each
	// name from root would take quadratic time in the depth.
	entered []enteredDir

	small smallFiles
	lost  atomic.Int64 // extended attributes
}

// Open returns an Extractor for an existing directory. The caller must call Close.
func Open(dir string) (*Extractor, error) {
	root, err := beneath.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	return &Extractor{Root: root, disk: dir}, nil
}

// Close releases the directory, and the files that Finish has not completed.
func (x *Extractor) Close() {
	_ = errors.Join(x.Stop(), x.Root.Close()) // Finish has reported the errors that matter
}

type enteredDir struct {
	*beneath.Root
	path string
}

// Extract creates an entry. Its content and attributes may be incomplete until Finish returns.
func (x *Extractor) Extract(header *tar.Header, content io.Reader) error {
	name := filepath.Clean(header.Name)
	parent, err := x.enter(filepath.Dir(name))
	if err != nil {
		return err
	}
	switch header.Typeflag {
	case tar.TypeReg:
		return x.extractRegular(parent, filepath.Base(name), header, content)
	case tar.TypeLink:
		return x.Root.Link(filepath.Clean(header.Linkname), name)
	}
	if err := create(parent, filepath.Base(name), header); err != nil {
		return err
	}

	file, err := parent.Pin(filepath.Base(name))
	if err != nil {
		return err
	}
	defer file.Close()
	if header.Typeflag != tar.TypeDir {
		return x.SetAttributes(file, header)
	}

	// The directory that receives the files may have a default ACL.
	x.dirs = append(x.dirs, header)
	return errors.Join(file.RemoveXattr(DefaultACL), file.RemoveXattr(accessACL))
}

// enter returns a directory, which it creates if necessary. That stays open until another one is entered.
func (x *Extractor) enter(dir string) (*beneath.Root, error) {
	if len(dir) >= 2*unix.PathMax || !filepath.IsLocal(dir) {
		return nil, fmt.Errorf("%w: invalid name", archive.ErrCorrupt)
	}
	depth := len(x.entered)
	for depth > 0 && !entry.IsWithin(dir, x.entered[depth-1].path) {
		depth--
	}
	if err := x.leaveTo(depth); err != nil || dir == "." {
		return x.Root, err
	}

	current := enteredDir{Root: x.Root}
	if depth > 0 {
		current = x.entered[depth-1]
	}
	for name := range strings.FieldsFuncSeq(dir[len(current.path):], func(r rune) bool { return r == '/' }) {
		if err := current.MkdirAll(name, 0o700); err != nil {
			return nil, err
		}
		child, err := current.Sub(name)
		if err != nil {
			return nil, err
		}
		current = enteredDir{child, filepath.Join(current.path, name)}
		x.entered = append(x.entered, current)
	}
	return current.Root, nil
}

func (x *Extractor) leaveTo(depth int) (err error) {
	for _, dir := range x.entered[depth:] {
		err = errors.Join(err, dir.Close())
	}
	x.entered = x.entered[:depth]
	return err
}

func (x *Extractor) extractRegular(parent *beneath.Root, base string, header *tar.Header, content io.Reader) error {
	f, err := parent.Create(base, 0o600)
	if err != nil {
		return err
	}
	if header.Size > maxSmall {
		return x.completeFile(f, header, content)
	}
	return x.small.add(x, f, header, content)
}

// completeFile writes the content and attributes of a new file, and closes it. It does not sync it.
func (x *Extractor) completeFile(f *os.File, header *tar.Header, content io.Reader) error {
	file, err := beneath.Adopt(f)
	if err != nil {
		return err
	}
	if err := writeContent(f, header, content, x.Uncached); err != nil {
		return errors.Join(err, file.Close())
	}
	return errors.Join(x.SetAttributes(file, header), file.Close())
}

// create creates anything but a regular file or a hard link.
func create(parent *beneath.Root, name string, header *tar.Header) error {
	switch header.Typeflag {
	case tar.TypeDir:
		return parent.MkdirAll(name, 0o700)
	case tar.TypeSymlink:
		return parent.Symlink(header.Linkname, name)
	case tar.TypeFifo, tar.TypeChar, tar.TypeBlock:
		kind := map[byte]uint32{tar.TypeFifo: unix.S_IFIFO, tar.TypeChar: unix.S_IFCHR, tar.TypeBlock: unix.S_IFBLK}[header.Typeflag]
		return parent.Mknod(name, kind|0o600, unix.Mkdev(uint32(header.Devmajor), uint32(header.Devminor)))
	}
	return fmt.Errorf("file of unknown type %q", header.Typeflag)
}

// Stop completes and closes the open files. More entries may follow.
func (x *Extractor) Stop() error { return errors.Join(x.small.wait(), x.leaveTo(0)) }

// Finish completes all files and directories.
func (x *Extractor) Finish() error {
	if err := x.Stop(); err != nil {
		return err
	}
	for _, header := range slices.Backward(x.dirs) {
		if err := x.finishDir(header); err != nil {
			return errors.Join(fmt.Errorf("%q: %w", header.Name, err), x.leaveTo(0))
		}
	}
	return x.leaveTo(0)
}

func (x *Extractor) finishDir(header *tar.Header) error {
	name := filepath.Clean(header.Name)
	parent, err := x.enter(filepath.Dir(name))
	if err != nil {
		return err
	}
	dir, err := parent.Pin(filepath.Base(name))
	if err != nil {
		return err
	}
	return errors.Join(x.SetAttributes(dir, header), dir.Close())
}
