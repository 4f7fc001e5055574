package spdy

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
)

const (
	// maxHeaderText is the maximum size of a stream's headers, in bytes. Clients send about a hundred.
	maxHeaderText = 16 << 10
	// maxHeaderValues is how many values a stream's headers may have. Clients send three.
	maxHeaderValues = 64
	// maxWindow is the size of the DEFLATE sliding window, in bytes.
	maxWindow = 32 << 10
)

var inflaters = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}

// headerReader decodes a client's header blocks. All blocks of a connection form one zlib stream, which is flushed
// after each block. Instead of keeping a decompressor per connection, headerReader keeps only the recent output, and
// uses it as the dictionary of a pooled decompressor.
type headerReader struct {
	begun bool
	text  []byte // recently decompressed data, used as the dictionary for the next block
}

// read decodes one block.
func (r *headerReader) read(block []byte) (http.Header, error) {
	if !r.begun {
		// A zlib stream starts with a two-byte header. A bit in the second byte means that a dictionary checksum
		// follows.
		if len(block) < 6 {
			return nil, errors.New("headers: no zlib stream")
		}
		if block[1]&0x20 != 0 {
			r.text = dictionary
			block = block[4:]
		}
		r.begun, block = true, block[2:]
	}
	inflater := inflaters.Get().(io.Reader)
	defer inflaters.Put(inflater)
	if err := inflater.(flate.Resetter).Reset(bytes.NewReader(block), r.text); err != nil {
		return nil, fmt.Errorf("headers: %w", err)
	}
	text, err := io.ReadAll(io.LimitReader(inflater, maxHeaderText+1))
	// The zlib stream continues in the next block, so an unexpected EOF is normal.
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, fmt.Errorf("headers: %w", err)
	}
	if len(text) > maxHeaderText {
		return nil, fmt.Errorf("headers: more than %d bytes", maxHeaderText)
	}
	r.text = append(r.text[max(0, len(r.text)+len(text)-maxWindow):len(r.text):len(r.text)], text...)
	return parseHeaders(text)
}

// parseHeaders parses a pair count followed by length-prefixed names and values. The count and lengths are 32-bit, and
// a NUL byte separates multiple values of one name.
func parseHeaders(text []byte) (http.Header, error) {
	number := func() (n uint32, ok bool) {
		if len(text) < 4 {
			return 0, false
		}
		n, text = binary.BigEndian.Uint32(text), text[4:]
		return n, true
	}
	word := func() (string, bool) {
		n, ok := number()
		if !ok || uint64(n) > uint64(len(text)) {
			return "", false
		}
		w := string(text[:n])
		text = text[n:]
		return w, true
	}
	pairs, ok := number()
	out, count := http.Header{}, 0
	for ; ok && pairs > 0; pairs-- {
		var name, values string
		if name, ok = word(); !ok {
			break
		}
		if values, ok = word(); ok {
			for value := range strings.SplitSeq(values, "\x00") {
				if count++; count > maxHeaderValues {
					return nil, fmt.Errorf("headers: more than %d values", maxHeaderValues)
				}
				out.Add(name, value)
			}
		}
	}
	if !ok {
		return nil, errors.New("headers: truncated block")
	}
	return out, nil
}

// noHeaders returns a hard-coded, zlib-encoded block with zero headers, so that the server needs no compressor. The
// block is an uncompressed header count of 0, followed by a flush marker.
func noHeaders(first bool) []byte {
	block := []byte{0, 4, 0, 0xfb, 0xff, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff}
	if first {
		return append([]byte{0x78, 0x01}, block...)
	}
	return block
}
