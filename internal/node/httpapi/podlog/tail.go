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

// findTail returns the position of the last n lines of the streams selected in opts. It scans the log backward, one segment
// (byte range) at a time. A long line can span segments, so a stream's first entry in a segment counts as a line start only
// after the preceding segment has been scanned.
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

// lineStarts returns the line starts in the scanned segments; offset is the segment index of scans[0]. The second result is the
// index from which all starts are confirmed. Earlier ones may continue a line from an unscanned segment.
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

// segmentScan is the result of scanning one segment in isolation. The arrays have one element for stdout and one for stderr.
type segmentScan struct {
	entries int64 // number of entries
	// starts holds the indexes of the entries that begin a line. Indexes too old to be in the tail may be dropped.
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
	// To bound memory, keep only the last n line starts plus two spares. The spares are needed because the first entry of
	// stdout and of stderr may turn out to continue an earlier line.
	if keep := n + 2; int64(len(s.starts)) > 2*keep+1024 {
		s.starts = slices.Clone(s.starts[int64(len(s.starts))-keep:])
	}
}
