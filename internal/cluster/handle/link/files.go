package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/crypto/ssh"

	"github.com/proa-project/proa/internal/sys/beneath/confine"
	"github.com/proa-project/proa/internal/sys/trust"
)

// Put creates a file on the peer.
func (c *Conn) Put(ctx context.Context, f File, content io.Reader) error {
	s, err := c.Start(OpPut, f)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { s.Close() })()
	if !f.Mode.IsDir() {
		if _, err := io.Copy(s, content); err != nil && !errors.Is(err, io.EOF) { // EOF: the peer has failed
			s.Close()
			return err
		}
	}
	_ = s.CloseWrite() // Wait reports why it has failed
	return s.Wait(nil)
}

// Upload makes a path of the peer a copy of a local file, pipe or directory. A link in that directory, or in
// c.Mounts, must not lead out of them.
func (c *Conn) Upload(ctx context.Context, local, remote string) error {
	r := Removal{Path: remote}
	if err := c.upload(ctx, c.Mounts, local, remote, &r.Keep); err != nil {
		return err
	}
	return c.Call(ctx, OpRemove, r, nil)
}

// UploadEntries creates a directory on the peer with some entries of a local one, and everything below them. It treats
// links as Upload does, but limits only the number of files below a link, since no other directory can form a cycle.
func (c *Conn) UploadEntries(ctx context.Context, local string, entries []string, remote string) error {
	dirs := c.Mounts
	if !dirs.Control(local) {
		dirs = append(slices.Clone(dirs), local)
	}

	visit := func(name string, entry fs.DirEntry, err error) error {
		from := filepath.Join(local, name)
		switch {
		case lacksContent(from):
			return nil
		case err != nil:
			return fmt.Errorf("%s: %w", local, err)
		case entry.IsDir():
			return c.Put(ctx, File{Path: path.Join(remote, name), Mode: fs.ModeDir}, nil)
		}
		return c.upload(ctx, dirs, from, path.Join(remote, name), new([]string))
	}
	err := c.Put(ctx, File{Path: remote, Mode: fs.ModeDir}, nil)
	for i := 0; err == nil && i < len(entries); i++ {
		err = fs.WalkDir(os.DirFS(local), entries[i], visit)
	}
	return err
}

// maxUploaded bounds the files of a tree, which may have cycles.
const maxUploaded = 1000

func (c *Conn) upload(ctx context.Context, dirs confine.Dirs, local, remote string, written *[]string) error {
	if *written = append(*written, remote); len(*written) > maxUploaded {
		return fmt.Errorf("%s: at most %d files of a directory can be copied to the container", local, maxUploaded)
	}
	f, err := dirs.Open(local)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size := int64(-1)
	if info.Mode().IsRegular() {
		size = info.Size()
	} else if info.Mode()&fs.ModeDevice != 0 { // it may be endless
		return fmt.Errorf("%s is a device, not a file", local)
	}
	if err := c.Put(ctx, File{remote, info.Mode(), size, info.ModTime()}, f); err != nil || !info.IsDir() {
		return err
	}

	if !dirs.Control(local) {
		dirs = append(slices.Clone(dirs), local)
	}
	names, err := f.Readdirnames(0)
	for i := 0; err == nil && i < len(names); i++ {
		if entry := filepath.Join(local, names[i]); !lacksContent(entry) {
			err = c.upload(ctx, dirs, entry, path.Join(remote, names[i]), written)
		}
	}
	return err
}

// lacksContent reports whether a directory's entry is a pipe, a socket, a device, or a dangling link such as an editor's lock.
func lacksContent(path string) bool {
	info, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket|fs.ModeDevice) != 0
}

// Get copies a file of the peer to w.
func (c *Conn) Get(ctx context.Context, remote string, w io.Writer) error {
	s, err := c.Start(OpGet, remote)
	if err != nil {
		return err
	}
	defer s.Close()
	defer context.AfterFunc(ctx, func() { s.Close() })()

	if _, err := io.Copy(w, s); err != nil {
		return err
	}
	return s.Wait(nil)
}

// Download replaces a local file with a private copy of the peer's, unless the transfer fails. It follows links as
// Upload does.
func (c *Conn) Download(ctx context.Context, remote, local string) error {
	if err := trust.CheckTarget(local); err != nil {
		return err
	}
	return c.Mounts.Replace(local, func(f *os.File) error { return errors.Join(c.Get(ctx, remote, f), f.Sync()) })
}

// FileHandlers returns the handlers that give the peer access to this side's files.
func FileHandlers() map[Op]Handler {
	return map[Op]Handler{OpPut: Handle(put), OpGet: Handle(get), OpExists: Handle(exists), OpRemove: Handle(remove)}
}

func put(_ context.Context, file File, data ssh.Channel) (any, error) {
	if file.Mode.IsDir() {
		return nil, os.MkdirAll(file.Path, 0o700)
	}
	if err := os.MkdirAll(filepath.Dir(file.Path), 0o700); err != nil {
		return nil, err
	}
	return nil, confine.Dirs{}.Replace(file.Path, func(f *os.File) error {
		n, err := io.Copy(f, data)
		if err == nil && file.Size >= 0 && n != file.Size {
			err = fmt.Errorf("%s: received %d of %d bytes", file.Path, n, file.Size)
		}
		return errors.Join(err, f.Chmod(file.Mode&0o100|0o600), os.Chtimes(f.Name(), file.Modified, file.Modified))
	})
}

func get(_ context.Context, path string, data ssh.Channel) (any, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.Copy(data, f)
}

func exists(_ context.Context, path string, _ ssh.Channel) (any, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func remove(_ context.Context, r Removal, _ ssh.Channel) (any, error) {
	return nil, filepath.WalkDir(r.Path, func(path string, _ fs.DirEntry, _ error) error {
		if slices.Contains(r.Keep, filepath.ToSlash(path)) {
			return nil
		}
		return os.RemoveAll(path)
	})
}
