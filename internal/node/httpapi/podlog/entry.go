package podlog

import (
	"bytes"
	"time"
)

// Entry is one line of a CRI log file: a line of output, or a part of a long one.
type Entry struct {
	// Time is the runtime's timestamp for the entry (RFC 3339 with nanoseconds).
	Time   time.Time
	Stderr bool
	// Partial is true if the line continues in the next entry of the same stream.
	Partial bool
	Text    []byte
}

// parseEntry reads "2026-11-22T22:52:43.123456789Z stdout F text" without its newline. It returns false for a malformed
// line. Text points into line.
func parseEntry(line []byte) (Entry, bool) {
	stamp, rest, ok := bytes.Cut(line, []byte{' '})
	if !ok {
		return Entry{}, false
	}
	at, err := time.Parse(time.RFC3339Nano, string(stamp))
	if err != nil {
		return Entry{}, false
	}
	stream, rest, ok := bytes.Cut(rest, []byte{' '})
	if !ok || (string(stream) != "stdout" && string(stream) != "stderr") {
		return Entry{}, false
	}
	// The space after the tags may be missing if the text is empty. Multiple tags are separated by colons.
	tags, text, _ := bytes.Cut(rest, []byte{' '})
	tag, _, _ := bytes.Cut(tags, []byte{':'})
	if string(tag) != "F" && string(tag) != "P" {
		return Entry{}, false
	}
	return Entry{Time: at, Stderr: string(stream) == "stderr", Partial: string(tag) == "P", Text: text}, true
}

// stream returns 0 for stdout and 1 for stderr.
func (e *Entry) stream() int {
	if e.Stderr {
		return 1
	}
	return 0
}
