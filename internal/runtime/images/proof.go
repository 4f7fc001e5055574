package images

import (
	"context"
	"fmt"
	"io"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// A manifest does not prove access to a cached layer: anyone can write a manifest with the digests of a private image and
// run a registry that confirms them. A store may therefore use a cached layer only if one of these conditions holds:
//
//   - The store has the whole blob, and the blob matches the layer's diff ID.
//   - A repository that served the blob before returns the same final bytes when asked with this pull's credentials.
//     Those bytes contain the compressed stream's checksum, so another server at the same address cannot guess them.

// tailSize is the number of trailing blob bytes that are compared to prove access.
const tailSize = 64

// prover is a layerSource that can prove access to a layer without downloading it.
type prover interface {
	// prove reports whether this pull may access the layer. It fetches the blob's last bytes from a repository that
	// served the blob before, and compares their digest with the one recorded for that repository.
	prove(ctx context.Context, desc ocispec.Descriptor, recorded func(origin string) string) bool
}

// provable is an optional interface of a verified layerBlob. It reports where the blob was downloaded from, and the
// value with which other stores can later prove their access to the layer.
type provable interface {
	// proof returns the blob's origin and the digest of its tail. origin is "" if it is unknown.
	proof() (origin, proof string)
}

var (
	_ prover   = (*downloads)(nil)
	_ provable = (*download)(nil)
)

// originOf returns a string that identifies the blob and the repository that serves it. It returns "" for a blob with
// external URLs, which may come from anywhere.
func (s *source) originOf(desc ocispec.Descriptor) string {
	if len(desc.URLs) > 0 {
		return ""
	}
	return fmt.Sprint(s.repository, " ", desc.Digest, " ", desc.Size)
}

func (d *downloads) prove(ctx context.Context, desc ocispec.Descriptor, recorded func(origin string) string) bool {
	for _, s := range d.remote.sources {
		want := recorded(s.originOf(desc))
		if s.failed || want == "" {
			continue
		}
		start := max(0, desc.Size-tailSize)
		r := &byteRange{start: start, next: start, end: desc.Size, size: desc.Size}
		body, err := s.open(context.WithValue(ctx, byteRangeKey{}, r), desc, start, d.remote.stall)
		if err != nil {
			continue // the full download that follows reports the error
		}
		got, err := digest.FromReader(io.LimitReader(body, tailSize))
		body.Close()
		if err == nil && got.String() == want {
			return true
		}
	}
	return false
}

func (l *download) proof() (origin, proof string) {
	s := l.source.Load()
	tail, err := digest.FromReader(io.NewSectionReader(l.spool.file, max(0, l.desc.Size-tailSize), tailSize))
	if s == nil || err != nil {
		return "", ""
	}
	return s.originOf(l.desc), tail.String()
}
