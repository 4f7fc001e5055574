package images

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/containerd/v2/core/diff"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/pkg/archive"
	"github.com/containerd/continuity/fs"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sys/unix"
)

// errNeedsParent stops the extraction of a layer whose result depends on the layers below it.
var errNeedsParent = errors.New("the layer has an implicit parent directory")

// extraction unpacks a layer into its directory with containerd's archive package. It mounts nothing, so a killed process
// leaves no mounts.
type extraction struct {
	dir     string
	options []archive.ApplyOpt
}

// newExtraction takes the mounts of an active snapshot of the overlay snapshotter, which are a bind mount if it has no
// parent yet. The lowest layer needs no whiteouts in the format of overlayfs.
func newExtraction(mounts []mount.Mount, lowest bool) (extraction, error) {
	if len(mounts) != 1 {
		return extraction{}, fmt.Errorf("layer with %d mounts", len(mounts))
	}
	m, whiteouts := mounts[0], archive.WithConvertWhiteout(convertWhiteout)
	switch {
	case lowest:
		return extraction{dir: m.Source}, nil
	case m.Type == "bind":
		return extraction{m.Source, []archive.ApplyOpt{whiteouts, archive.WithFilter(requireExplicitParents(m.Source))}}, nil
	}
	var upper string
	var lower []string
	for _, o := range m.Options {
		if dir, ok := strings.CutPrefix(o, "upperdir="); ok {
			upper = dir
		}
		if dirs, ok := strings.CutPrefix(o, "lowerdir="); ok {
			lower = strings.Split(dirs, ":")
		}
	}
	if upper == "" {
		return extraction{}, fmt.Errorf("layer's %s mount has no upper directory", m.Type)
	}
	return extraction{upper, []archive.ApplyOpt{whiteouts, archive.WithParents(lower)}}, nil
}

// requireExplicitParents returns a filter that fails with errNeedsParent at an entry whose directory does not exist yet.
// Such a directory inherits its owner, mode and xattrs from the layers below. Nothing else does: whiteouts become files
// that overlayfs interprets, and links resolve within the layer.
func requireExplicitParents(root string) archive.Filter {
	known := "" // the directory of the previous entry, if that was a regular file
	return func(header *tar.Header) (bool, error) {
		dir, _ := filepath.Split(header.Name)
		if dir != known {
			path, err := fs.RootPath(root, dir)
			if err == nil {
				_, err = os.Lstat(path)
			}
			if err != nil {
				return false, errNeedsParent
			}
		}
		if known = ""; header.Typeflag == tar.TypeReg {
			known = dir
		}
		return true, nil
	}
}

// run extracts a compressed layer and returns its diff ID.
func (e extraction) run(ctx context.Context, desc ocispec.Descriptor, compressed io.Reader) (digest.Digest, error) {
	plain, err := decompress(ctx, desc, compressed)
	if err != nil {
		return "", err
	}
	ahead := readAhead(plain)
	defer ahead.close()
	digester := digest.Canonical.Digester()
	hashed := io.TeeReader(ahead, digester.Hash())
	if _, err := archive.Apply(ctx, e.dir, hashed, e.options...); err != nil {
		return "", err
	}
	// The digest includes the padding after the end of the archive.
	if _, err := io.Copy(io.Discard, hashed); err != nil {
		return "", err
	}
	return digester.Digest(), nil
}

// decompress returns the uncompressed archive of a layer, by the suffixes of its media type.
func decompress(ctx context.Context, desc ocispec.Descriptor, r io.Reader) (io.ReadCloser, error) {
	p := diff.NewProcessorChain(desc.MediaType, r)
	for {
		next, err := diff.GetProcessor(ctx, p, nil)
		if errors.Is(err, diff.ErrNoProcessor) {
			return nil, fmt.Errorf("%w: a layer has the type %s", ErrUnsupported, desc.MediaType)
		}
		if err != nil {
			return nil, err
		}
		p = next
		if p.MediaType() == ocispec.MediaTypeImageLayer {
			return p, nil
		}
	}
}

// syncFS flushes the file system of dir. Syncing the thousands of files of a layer one by one takes longer.
func syncFS(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.Syncfs(int(f.Fd())); err != nil {
		return fmt.Errorf("flush %s: %w", dir, err)
	}
	return nil
}
