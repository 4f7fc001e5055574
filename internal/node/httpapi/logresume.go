package httpapi

import (
	"sync"
	"time"
)

// kubectl 1.37 prints the output of `kubectl run --attach` in up to three steps: it reads the log, attaches, and if the
// container has exited by then, reads the log again from the time of the first read. It truncates that time to whole seconds,
// which would print a short command's output twice. To avoid this, logReads records the exact time of the first read.

const (
	// resumeWindow is how long after a log read a second read can count as its continuation.
	resumeWindow = 10 * time.Second
	// writeDelay is the maximum delay between a log entry's timestamp and its write. Entries this close to the first read
	// are sent again, because that read may have missed them.
	writeDelay = 2 * time.Millisecond
)

// logReads tracks each container's last full log read, so that kubectl's follow-up read does not repeat output. It is
// safe for concurrent use.
type logReads struct {
	mu    sync.Mutex
	reads map[containerKey]logRead
}

type containerKey struct{ podUID, container string }

type logRead struct {
	at             time.Time
	attachRejected bool // an attach after the read failed because the container had exited
}

// started records the time at which a client began reading the whole log.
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

// resume returns the time from which to read the log, normally the requested time. If the request is kubectl's second read
// after a failed attach, resume returns the exact time of the first read minus writeDelay, to avoid repeating output.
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
