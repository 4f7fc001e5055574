package httpapi

import (
	"sync"
	"time"
)

// kubectl 1.37 prints the output of `kubectl run --attach` in up to three steps: it reads the log, attaches, and if the
// container has exited by then, reads the log again from the time of the first read. It sends that time in whole
// seconds, so that a short command's output would be printed twice. logReads knows the exact time of the first read.

const (
	// resumeWindow is how long after a log was read an attach and a second read belong to it.
	resumeWindow = 10 * time.Second
	// writeDelay is the maximum delay between a log entry's timestamp and its write. Entries within it are sent again,
	// since the first read may have missed them.
	writeDelay = 2 * time.Millisecond
)

// logReads has the recent log reads that may be resumed. It is safe for concurrent use.
type logReads struct {
	mu    sync.Mutex
	reads map[containerKey]logRead
}

type containerKey struct{ podUID, container string }

type logRead struct {
	at             time.Time
	attachRejected bool // an attach after the read failed because the container had exited
}

// started records that a client reads the whole log.
func (l *logReads) started(key containerKey, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reads == nil {
		l.reads = map[containerKey]logRead{}
	}
	for k, r := range l.reads {
		if now.Sub(r.at) > resumeWindow {
			delete(l.reads, k)
		}
	}
	l.reads[key] = logRead{at: now}
}

// attachRejected records that the container had exited when a client tried to attach to it.
func (l *logReads) attachRejected(key containerKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r, ok := l.reads[key]; ok {
		r.attachRejected = true
		l.reads[key] = r
	}
}

// resume returns the exact time of the earlier read if this read, whose since has whole seconds, continues one.
// Otherwise it returns since.
func (l *logReads) resume(key containerKey, since, now time.Time) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, ok := l.reads[key]
	if !ok || !r.attachRejected || now.Sub(r.at) > resumeWindow || since.IsZero() || since.Nanosecond() != 0 ||
		since.After(r.at) || r.at.Sub(since) >= time.Second {
		return since
	}
	delete(l.reads, key)
	return r.at.Add(-writeDelay)
}
