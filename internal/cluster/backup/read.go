package backup

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"
)

// ErrCorrupt means that a file is not a complete backup.
var ErrCorrupt = errors.New("not a complete backup")

// Check reads a whole backup to verify its checksums, and returns its metadata.
func Check(r io.Reader) (Info, error) {
	return read(r, func(header *tar.Header, content io.Reader) error {
		_, err := io.Copy(io.Discard, content)
		return err
	})
}

// Extract checks a backup and writes its files below dir, which must exist. It skips the volumes of other nodes.
func Extract(r io.Reader, dir string) (Info, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return Info{}, err
	}
	defer root.Close()
	x := extractor{root: root}
	info, err := readAll(r, func(info Info) error {
		if info.VolumesOnly {
			return fmt.Errorf("the backup has only the volumes of node %s: add --volumes", info.Node)
		}
		return nil
	}, func(header *tar.Header, content io.Reader) error {
		if strings.HasPrefix(header.Name, nodesName+"/") {
			return nil
		}
		return x.extract(header, content)
	})
	if err != nil {
		return info, err
	}
	return info, x.finish()
}

// These limits, in bytes, bound the memory used for an archive's metadata and its zstd window.
const maxInfo, maxWindow = 4 << 20, 128 << 20

type entries struct {
	*tar.Reader
	plain io.Reader // the decompressed stream
}

func open(r io.Reader) (entries, func(), error) {
	plain, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return entries{}, nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return entries{tar.NewReader(plain), plain}, plain.Close, nil
}

func (e entries) info(into *Info) error {
	header, err := e.Next()
	if err != nil || header.Name != infoName {
		return fmt.Errorf("%w: it does not begin with %s", ErrCorrupt, infoName)
	}
	if err := json.NewDecoder(io.LimitReader(e, maxInfo)).Decode(into); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrCorrupt, infoName, err)
	}
	return nil
}

// read passes every file that follows the metadata to the callback.
func read(r io.Reader, each func(*tar.Header, io.Reader) error) (Info, error) {
	return readAll(r, func(Info) error { return nil }, each)
}

// readAll is like read, but first calls begin with the metadata.
func readAll(r io.Reader, begin func(Info) error, each func(*tar.Header, io.Reader) error) (info Info, err error) {
	entries, done, err := open(r)
	if err != nil {
		return info, err
	}
	defer done()
	if err := entries.info(&info); err != nil {
		return info, err
	}
	if err := begin(info); err != nil {
		return info, err
	}
	complete := false
	for {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) && complete {
			_, err := io.Copy(io.Discard, content{entries.plain}) // drain the stream, so that zstd verifies the trailing checksum
			return info, err
		}
		if err != nil {
			return info, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		if header.Name == endName {
			complete = true
			continue
		}
		if err := each(header, content{entries}); err != nil {
			return info, fmt.Errorf("%q: %w", header.Name, err)
		}
	}
}

// content reads one archived file. It wraps read errors in ErrCorrupt, to distinguish them from write errors.
type content struct{ io.Reader }

func (c content) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return n, err
}

// extractor writes files below root. It sets the times and modes of directories last, after their contents are written.
type extractor struct {
	root *os.Root
	dirs []*tar.Header
}

func (x *extractor) extract(header *tar.Header, content io.Reader) error {
	name := filepath.Clean(header.Name)
	if err := x.root.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	if err := x.create(name, header, content); err != nil {
		return err
	}
	if header.Typeflag == tar.TypeLink {
		return nil
	}
	if err := x.root.Lchown(name, header.Uid, header.Gid); err != nil {
		return err
	}
	switch header.Typeflag {
	case tar.TypeSymlink:
		return nil
	case tar.TypeDir:
		x.dirs = append(x.dirs, header)
		return x.attributes(name, header)
	case tar.TypeReg:
		if err := x.attributes(name, header); err != nil {
			return err
		}
	}
	return x.stamp(name, header)
}

func (x *extractor) attributes(name string, header *tar.Header) error {
	if len(header.PAXRecords) == 0 {
		return nil
	}
	f, err := x.root.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return setXattrs(f, header.PAXRecords)
}

func (x *extractor) create(name string, header *tar.Header, content io.Reader) error {
	switch header.Typeflag {
	case tar.TypeDir:
		return x.root.MkdirAll(name, 0o700)
	case tar.TypeSymlink:
		return x.root.Symlink(header.Linkname, name)
	case tar.TypeLink:
		return x.root.Link(filepath.Clean(header.Linkname), name)
	case tar.TypeReg:
		f, err := x.root.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, content) // no fsync here: install syncs the whole file system later
		return errors.Join(err, f.Close())
	case tar.TypeFifo, tar.TypeChar, tar.TypeBlock:
		return x.node(name, header)
	}
	return fmt.Errorf("file of unknown type %q", header.Typeflag)
}

// node creates a named pipe or a device.
func (x *extractor) node(name string, header *tar.Header) error {
	dir, err := x.root.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	kind := map[byte]uint32{tar.TypeFifo: unix.S_IFIFO, tar.TypeChar: unix.S_IFCHR, tar.TypeBlock: unix.S_IFBLK}[header.Typeflag]
	device := unix.Mkdev(uint32(header.Devmajor), uint32(header.Devminor))
	return unix.Mknodat(int(dir.Fd()), filepath.Base(name), kind|0o600, int(device))
}

// stamp sets the mode and times. It must run after chown, which clears setuid bits.
func (x *extractor) stamp(name string, header *tar.Header) error {
	if err := x.root.Chmod(name, header.FileInfo().Mode()&(fs.ModePerm|fs.ModeSetuid|fs.ModeSetgid|fs.ModeSticky)); err != nil {
		return err
	}
	return x.root.Chtimes(name, header.ModTime, header.ModTime)
}

func (x *extractor) finish() error {
	for i := len(x.dirs) - 1; i >= 0; i-- {
		if err := x.stamp(filepath.Clean(x.dirs[i].Name), x.dirs[i]); err != nil {
			return err
		}
	}
	return nil
}
