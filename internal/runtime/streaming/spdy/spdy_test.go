package spdy

import (
	"bufio"
	"bytes"
	"fmt"
	"hash/adler32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	library "github.com/moby/spdystream/spdy"
	"pgregory.net/rapid"
)

// The protocol names its dictionary by this checksum.
func TestDictionary(t *testing.T) {
	if sum := adler32.Checksum(dictionary); sum != 0xe3c6a7c2 {
		t.Errorf("%#x", sum)
	}
}

// Each block may refer to the text of all blocks before it, also when that is more than a window.
func TestHeadersOfManyStreams(t *testing.T) {
	var wire bytes.Buffer
	framer, err := library.NewFramer(&wire, nil)
	if err != nil {
		t.Fatal(err)
	}
	var r headerReader
	for i := range 2000 {
		random := make([]byte, rand.IntN(200)) //nolint:gosec // any text will do
		for j := range random {
			random[j] = byte('a' + rand.IntN(26)) //nolint:gosec // see above
		}
		want := http.Header{"Streamtype": {"data"}, "Requestid": {fmt.Sprint(i)}, "Random": {string(random)}, "Several": {"a", "b"}}
		wire.Reset()
		if err := framer.WriteFrame(&library.SynStreamFrame{StreamId: library.StreamId(2*i + 1), Headers: want.Clone()}); err != nil {
			t.Fatal(err)
		}
		got, err := r.read(wire.Bytes()[18:]) // what is before the headers has this length
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("block %d: %v, %v, want %v", i, got, err, want)
		}
	}
	if len(r.text) > maxWindow {
		t.Errorf("%d bytes are kept", len(r.text))
	}
}

func TestTooManyHeaders(t *testing.T) {
	var wire bytes.Buffer
	framer, err := library.NewFramer(&wire, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := framer.WriteFrame(&library.SynStreamFrame{StreamId: 1, Headers: http.Header{"a": {strings.Repeat("a", maxHeaderText)}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := new(headerReader).read(wire.Bytes()[18:]); err == nil {
		t.Error("accepted")
	}
}

// The library must understand the replies.
func TestReplies(t *testing.T) {
	framer, err := library.NewFramer(io.Discard, bytes.NewReader(append(reply(true), append(reply(false), reply(false)...)...)))
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		frame, err := framer.ReadFrame()
		if r, ok := frame.(*library.SynReplyFrame); err != nil || !ok || r.StreamId != 1 || len(r.Headers) > 0 {
			t.Fatalf("%+v, %v", frame, err)
		}
	}
}

func reply(first bool) []byte {
	block := noHeaders(first)
	return append([]byte{0x80, version, 0, frameReply, 0, 0, 0, byte(4 + len(block)), 0, 0, 0, 1}, block...)
}

// Whatever a client sends, the connection and its streams close without a panic.
func TestMalformedInput(t *testing.T) {
	var wire bytes.Buffer
	framer, err := library.NewFramer(&wire, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := framer.WriteFrame(&library.SynStreamFrame{StreamId: 1, Headers: http.Header{"a": {"b"}}}); err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		sent := bytes.Clone(wire.Bytes())
		for range rapid.IntRange(0, 3).Draw(t, "damages") {
			sent[rapid.IntRange(0, len(sent)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
		}
		sent = append(sent, rapid.SliceOf(rapid.Byte()).Draw(t, "more")...)
		ours, theirs := net.Pipe()
		go func() {
			_, _ = theirs.Write(sent)
			theirs.Close()
		}()
		go func() { _, _ = io.Copy(io.Discard, theirs) }()
		var opened []*Stream
		c := New(ours, bufio.NewReader(ours), Config{Idle: time.Minute, Opened: func(s *Stream) { opened = append(opened, s) }})
		_ = c.Serve() // an error or none
		for _, s := range opened {
			if _, err := io.Copy(io.Discard, s); err != nil {
				t.Errorf("a stream ends with %v", err)
			}
			if _, err := s.Write([]byte("x")); err == nil {
				t.Error("a stream of a connection that has ended takes data")
			}
		}
	})
}

// A connection on which nothing happens is closed.
func TestIdle(t *testing.T) {
	ours, theirs := net.Pipe()
	defer theirs.Close()
	c := New(ours, bufio.NewReader(ours), Config{Idle: 10 * time.Millisecond})
	if err := c.Serve(); err != nil && !strings.Contains(err.Error(), "closed pipe") {
		t.Error(err)
	}
}
