package podlog

import (
	"errors"
	"io"
	"slices"
)

// maxTail caps Options.Tail to prevent integer overflow. No real log has this many lines.
const maxTail = 1 << 40

// lineStart is where a line of output begins.
type lineStart struct {
	segment int   // index in fileList.segments
	skip    int64 // number of entries in the segment before this line
}

// findTail returns the position at which the last n lines of the log begin, counting only the streams selected in opts.
// It scans the log backward in chunks called segments. A segment may begin in the middle of a long output line, so
// findTail may have to scan earlier segments to find where that line starts.
func findTail(p *fileList, opts *Options, n int64) (startPoint, error) {
	segments, err := p.segments()
	if err != nil {
		return startPoint{}, err
	}
	at := func(found lineStart) startPoint {
		s := segments[found.segment]
		return startPoint{file: s.file, offset: s.from, skip: found.skip}
	}
	var scans []segmentScan // results for the segments scanned so far, oldest first
	for i := len(segments) - 1; i >= 0; i-- {
		s, err := scanSegment(p, segments[i], opts, n)
		if err != nil {
			return startPoint{}, err
		}
		if n == 0 {
			return at(lineStart{i, s.entries}), nil
		}
		scans = append([]segmentScan{s}, scans...)
		starts, certain := lineStarts(scans, i)
		if k := int64(len(starts)) - n; k >= 0 && k >= certain {
			return at(starts[k]), nil
		}
	}
	return startPoint{}, nil
}

// lineStarts returns the positions at which output lines begin in the scanned log segments. scans[0] describes segment
// number offset. Only starts[certain:] are known to begin a line; an earlier element may turn out to continue a line
// from a segment that has not been scanned yet.
func lineStarts(scans []segmentScan, offset int) (starts []lineStart, certain int64) {
	partial, known := [2]bool{}, [2]bool{offset == 0, offset == 0}
	for j := range scans {
		s := &scans[j]
		for _, start := range s.starts {
			uncertain := false
			if stream := slices.Index(s.first[:], start); stream >= 0 {
				if known[stream] && partial[stream] {
					continue
				}
				uncertain = !known[stream]
			}
			starts = append(starts, lineStart{offset + j, start})
			if uncertain {
				certain = int64(len(starts))
			}
		}
		for stream := range partial {
			if s.first[stream] >= 0 {
				partial[stream], known[stream] = s.partial[stream], true
			}
		}
	}
	return starts, certain
}

// segmentScan describes the lines in one segment (byte range) of a log file, without regard to earlier segments. Its
// arrays are indexed by stream: 0 for stdout, 1 for stderr.
type segmentScan struct {
	entries int64 // number of entries
	// starts holds the indexes of the log entries that begin an output line. It may be trimmed to the last few that the
	// requested tail needs.
	starts []int64
	// first is the index of the first entry of a stream, or -1.
	first [2]int64
	// partial is true if the last entry of a stream is continued in the next segment.
	partial [2]bool
}

// scanSegment finds the beginnings of the last n lines of a segment.
func scanSegment(p *fileList, part segment, opts *Options, n int64) (segmentScan, error) {
	s := segmentScan{first: [2]int64{-1, -1}}
	log, done, err := p.open(part.file, part.from)
	if log == nil || err != nil {
		return s, err
	}
	defer done()
	for ; part.to < 0 || log.offset < part.to; s.entries++ {
		line, err := log.next()
		if errors.Is(err, io.EOF) {
			return s, nil
		}
		if err != nil {
			return s, err
		}
		if e, ok := parseEntry(line); ok && opts.wants(&e) {
			s.add(&e, n)
		}
	}
	return s, nil
}

func (s *segmentScan) add(e *Entry, n int64) {
	stream := e.stream()
	if s.first[stream] < 0 {
		s.first[stream] = s.entries
	}
	if !s.partial[stream] {
		s.starts = append(s.starts, s.entries)
	}
	s.partial[stream] = e.Partial
	// To bound memory, keep only the last n+2 line starts. Up to two of them (one each for stdout and stderr) may be
	// discarded later, if they turn out to continue a line from the previous segment.
	if keep := n + 2; int64(len(s.starts)) > 2*keep+1024 {
		s.starts = slices.Clone(s.starts[int64(len(s.starts))-keep:])
	}
}
