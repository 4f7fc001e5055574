package extractor

import (
	"archive/tar"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/userdata/disk"
	"github.com/proa-project/proa/internal/userdata/entry"
)

// writeContent fills a new file. A file that had no holes gets none, because databases allocate their logs in advance.
func writeContent(file *os.File, header *tar.Header, content io.Reader, uncached bool) error {
	isSparse := entry.IsSparse(header)
	if err := writeParts(file, entry.Parts(header), content, isSparse, uncached); err != nil || !isSparse {
		return err
	}
	return file.Truncate(header.Size)
}

const (
	bufferSize = 256 << 10
	// writebackSize is how many bytes are written before the disk is asked to begin with them.
	writebackSize = 8 << 20
	// cachedSize is how many of the last bytes of an uncached file stay in the page cache, until the disk has written them.
	cachedSize = 4 * writebackSize
	// holeSize is the unit in which the zeros of a sparse file become holes.
	holeSize = 4096
)

var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// WriteParts writes content to parts of a file. With skipZeros, those must be holes, and stay so where content has zeros.
func WriteParts(file *os.File, parts entry.Extents, content io.Reader, skipZeros bool) error {
	return writeParts(file, parts, content, skipZeros, false)
}

func writeParts(file *os.File, parts entry.Extents, content io.Reader, skipZeros, uncached bool) error {
	buffer := buffers.Get().(*[bufferSize]byte)
	defer buffers.Put(buffer)

	for _, part := range parts {
		for offset := part.Offset; offset < part.End(); offset += bufferSize {
			data := buffer[:min(bufferSize, part.End()-offset)]
			if _, err := io.ReadFull(content, data); err != nil {
				return entry.NoEOF(err)
			}
			if err := writeAt(file, data, offset, skipZeros); err != nil {
				return err
			}

			end := offset + bufferSize
			if (end-part.Offset)%writebackSize != 0 {
				continue
			}
			disk.StartWriteback(file, end-writebackSize, writebackSize)
			if uncached && end > cachedSize {
				_ = unix.Fadvise(int(file.Fd()), 0, end-cachedSize, unix.FADV_DONTNEED) // it drops only what the disk has
			}
		}
	}
	return nil
}

func writeAt(file *os.File, data []byte, offset int64, skipZeros bool) error {
	var parts entry.Extents
	for i := 0; i < len(data); i += holeSize {
		if piece := data[i:min(i+holeSize, len(data))]; !skipZeros || !entry.IsZero(piece) {
			parts = parts.With(int64(i), int64(len(piece)), 1)
		}
	}
	for _, part := range parts {
		if _, err := file.WriteAt(data[part.Offset:part.End()], offset+part.Offset); err != nil {
			return err
		}
	}
	return nil
}
