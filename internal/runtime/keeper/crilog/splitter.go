package crilog

import (
	"bytes"
	"time"
)

// MaxLine is the maximum text length of one log line, in bytes. CRI log readers do not expect longer lines.
const MaxLine = 16 << 10

// Names of the streams in log lines.
const (
	Stdout = "stdout"
	Stderr = "stderr"
)

// timeFormat is RFC3339Nano with fixed-width nanoseconds, so that UTC timestamps sort lexically.
const timeFormat = "2006-01-02T15:04:05.000000000Z07:00"

// Splitter converts the chunks of one stream to log lines, buffering an incomplete line until its newline arrives. Like
// containerd, it accepts CRLF line endings, because a terminal translates LF to CRLF.
type Splitter struct {
	Stream  string
	pending []byte
}

// Append consumes chunk and appends any completed log lines to dst.
func (s *Splitter) Append(dst, chunk []byte, now time.Time) []byte {
	prefix := s.prefix(now)
	for len(chunk) > 0 {
		end := bytes.IndexByte(chunk, '\n')
		if end < 0 {
			break
		}
		line := chunk[:end]
		chunk = chunk[end+1:]
		if len(s.pending) > 0 {
			s.pending = append(s.pending, line...)
			line = s.pending
		}
		dst, line = appendPartial(dst, prefix, bytes.TrimSuffix(line, []byte("\r")))
		dst = appendLine(dst, prefix, 'F', line)
		s.pending = s.pending[:0]
	}
	if len(chunk) > 0 {
		s.pending = append(s.pending, chunk...)
		var rest []byte
		dst, rest = appendPartial(dst, prefix, s.pending)
		s.pending = append(s.pending[:0], rest...)
	}
	if len(s.pending) == 0 && cap(s.pending) > 1<<10 {
		s.pending = nil // frees the memory of a long line
	}
	return dst
}

// Flush appends any buffered, unterminated line to dst. The line is tagged as partial (P), so that log readers do not
// add a newline.
func (s *Splitter) Flush(dst []byte, now time.Time) []byte {
	if len(s.pending) == 0 {
		return dst
	}
	dst = appendLine(dst, s.prefix(now), 'P', s.pending)
	s.pending = nil
	return dst
}

// prefix returns the timestamp and stream name that start a log line.
func (s *Splitter) prefix(now time.Time) []byte {
	b := make([]byte, 0, len(timeFormat)+len(s.Stream)+2)
	b = now.UTC().AppendFormat(b, timeFormat)
	b = append(b, ' ')
	b = append(b, s.Stream...)
	return append(b, ' ')
}

// appendPartial splits an overlong line into partial (P) log lines of MaxLine bytes, appends them to dst and returns
// the remainder.
func appendPartial(dst, prefix, line []byte) (lines, rest []byte) {
	for len(line) > MaxLine {
		dst = appendLine(dst, prefix, 'P', line[:MaxLine])
		line = line[MaxLine:]
	}
	return dst, line
}

func appendLine(dst, prefix []byte, tag byte, line []byte) []byte {
	dst = append(dst, prefix...)
	dst = append(dst, tag, ' ')
	dst = append(dst, line...)
	return append(dst, '\n')
}
