package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// receiving returns a connection whose peer has sent data and closed its end.
func receiving(t *testing.T, data []byte) *Conn {
	t.Helper()
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "ours"), os.NewFile(uintptr(fds[1]), "theirs")
	defer ours.Close()
	defer theirs.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if _, err := theirs.Write(data); err != nil {
		t.Fatal(err)
	}
	return NewConn(conn.(*net.UnixConn))
}

// The frames that are received encode to the bytes that were sent, and io.EOF comes only between frames.
func FuzzReceive(f *testing.F) {
	for _, seed := range []string{"\x00\x00\x00\x06\x00\x04Head{}\x00\x00\x00\x00\x00\x00", "\x00\x00\x00\x01\x00\x02x", "\xff\xff\xff\xff\x00\x00", "\x00\x00\x00\x09\x00\x01x", "\x00"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		sent = sent[:min(len(sent), 4096)] // fits in the socket's buffer
		c := receiving(t, sent)
		var got []byte
		for {
			head, body, _, err := c.Receive()
			if err != nil {
				if !bytes.HasPrefix(sent, got) || errors.Is(err, io.EOF) != (len(got) == len(sent)) {
					t.Errorf("sent %q, received %q and then %v", sent, got, err)
				}
				return
			}
			got = binary.BigEndian.AppendUint32(got, uint32(len(head)+len(body)))
			got = binary.BigEndian.AppendUint16(got, uint16(len(head)))
			got = append(append(got, head...), body...)
		}
	})
}
