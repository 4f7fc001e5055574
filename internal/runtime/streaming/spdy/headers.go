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
	// maxHeaderText is the length of a stream's headers at most, in bytes. Clients send about a hundred.
	maxHeaderText = 16 << 10
	// maxHeaderValues is how many values a stream's headers may have. Clients send three.
	maxHeaderValues = 64
	// maxWindow is how far back compressed data may refer.
	maxWindow = 32 << 10
)

var inflaters = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}

// headerReader decodes the blocks of headers that a client sends. Together they are one zlib stream, but each ends with the
// flush that SPDY demands. So a block can be decoded by a borrowed decompressor that knows the text before it, and nothing
// but this text is kept between the blocks.
type headerReader struct {
	begun bool
	text  []byte // the last of all text, to which blocks may refer
}

// read decodes one block.
func (r *headerReader) read(block []byte) (http.Header, error) {
	if !r.begun {
		// Two bytes begin a zlib stream. A bit in the second says that the checksum of a dictionary follows.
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
	// The stream itself goes on, so its end is missing in each block.
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, fmt.Errorf("headers: %w", err)
	}
	if len(text) > maxHeaderText {
		return nil, fmt.Errorf("headers: more than %d bytes", maxHeaderText)
	}
	r.text = append(r.text[max(0, len(r.text)+len(text)-maxWindow):len(r.text):len(r.text)], text...)
	return parseHeaders(text)
}

// parseHeaders reads a number of pairs of names and values. Numbers and lengths have 32 bits; a zero byte separates the
// values of one name.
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
		return nil, errors.New("headers: cut off")
	}
	return out, nil
}

// noHeaders returns a block without headers, compressed as a part of the stream of this side: the number 0 as it is, and
// the flush. It needs no compressor.
func noHeaders(first bool) []byte {
	block := []byte{0, 4, 0, 0xfb, 0xff, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff}
	if first {
		return append([]byte{0x78, 0x01}, block...)
	}
	return block
}
