package images

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// notFoundText extracts the missing blob's digest from the text of a "not found" error.
func notFoundText(err error) string {
	text := strings.TrimSuffix(err.Error(), ": not found")
	if at := strings.LastIndex(text, "sha256:"); at >= 0 {
		return text[at:]
	}
	return text
}

// badArchive converts an error from containerd's archive reader to a user-facing error.
func badArchive(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, context.Canceled) {
		return err
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: it is truncated", ErrBadArchive)
	case errors.Is(err, tar.ErrHeader):
		return fmt.Errorf("%w: it is corrupt or not a tar file", ErrBadArchive)
	case strings.Contains(err.Error(), "unrecognized image format"):
		return fmt.Errorf("%w: it has neither an oci-layout nor a manifest.json", ErrBadArchive)
	}
	return fmt.Errorf("%w: %w", ErrBadArchive, err)
}

// countReads is a reader that reports the number of bytes read to a progress tracker.
type countReads struct {
	r       io.Reader
	tracker *tracker
}

func (c *countReads) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.tracker.downloaded(int64(n))
	return n, err
}

// OpenArchive opens an archive file, or a directory with an OCI layout, which it reads as a tar stream.
func OpenArchive(path string) (io.ReadCloser, error) {
	fi, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !fi.IsDir() {
		return os.Open(path)
	}
	if _, err := os.Stat(filepath.Join(path, ocispec.ImageLayoutFile)); err != nil {
		return nil, &Error{Op: "import", Ref: path, Kind: ErrBadArchive, Err: fmt.Errorf("the directory has no %s file", ocispec.ImageLayoutFile)}
	}
	// WalkDir does not follow a root that is a symbolic link.
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	go func() { w.CloseWithError(tarLayout(w, path)) }()
	return r, nil
}

func tarLayout(w io.Writer, dir string) error {
	t := tar.NewWriter(w)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		return tarFile(t, dir, path)
	})
	if err != nil {
		return err
	}
	return t.Close()
}

func tarFile(t *tar.Writer, dir, path string) error {
	rel, err := filepath.Rel(dir, path)
	if err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	fi, err := f.Stat()
	if err != nil || !fi.Mode().IsRegular() {
		return err
	}
	if err := t.WriteHeader(&tar.Header{Name: rel, Mode: 0o644, Size: fi.Size()}); err != nil {
		return err
	}
	_, err = io.Copy(t, f)
	return err
}
