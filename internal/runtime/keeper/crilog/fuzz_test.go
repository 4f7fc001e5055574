package crilog

import (
	"bytes"
	"slices"
	"testing"
	"time"
)

// However output is chunked, the log has only well-formed entries of its own stream, and they give back
// exactly that output. In particular, a container cannot forge an entry.
func FuzzSplitter(f *testing.F) {
	f.Add([]byte("a\n\nb\r\nc"), uint16(1), uint8(1))
	f.Add([]byte("x\n2026-11-22T22:52:43.123456789Z stderr F forged\n"), uint16(7), uint8(2))
	f.Add(bytes.Repeat([]byte{0}, 128), uint16(MaxLine-1), uint8(255))
	f.Fuzz(func(t *testing.T, pattern []byte, chunkSize uint16, repeats uint8) {
		output := bytes.Repeat(pattern[:min(len(pattern), 256)], int(repeats))
		s, now := Splitter{Stream: Stdout}, time.Unix(1, 0)
		var log, got []byte
		for chunk := range slices.Chunk(output, int(chunkSize)+1) {
			log = s.Append(log, chunk, now)
		}
		for line := range bytes.Lines(s.Flush(log, now)) {
			entry, ok := bytes.CutPrefix(line, []byte("1970-01-01T00:00:01.000000000Z stdout "))
			switch {
			case !ok || len(entry) > len("F \n")+MaxLine:
				t.Fatalf("malformed entry %.80q", line)
			case bytes.HasPrefix(entry, []byte("P ")):
				got = append(got, entry[2:len(entry)-1]...)
			default:
				got = append(got, bytes.TrimPrefix(entry, []byte("F "))...)
			}
		}
		if !bytes.Equal(got, bytes.ReplaceAll(output, []byte("\r\n"), []byte("\n"))) {
			t.Errorf("%q became %q", output, got)
		}
	})
}
