package memory

import "time"

// Policy decides when reclaiming is worth its cost. A garbage collection takes about a millisecond of CPU per live
// megabyte, and releasing the binary's pages causes a few hundred minor page faults when work resumes.
type Policy struct {
	// IdleBytes is the most that an idle process allocates between two observations, for
	// heartbeats, leases and watches.
	IdleBytes uint64
	// HeapBytes must have been allocated since the last reclaim of the heap.
	HeapBytes uint64
	// BinaryBytes must have been allocated since the binary's pages were released, and the process must have been idle
	// for BinaryIdle, before they are released again.
	BinaryBytes uint64
	BinaryIdle  time.Duration
	// Headroom is the garbage that a small heap may gather before a collection. Without
	// it a small heap is collected many times a second. More of it fragments the heap:
	// pages that hold one live object each can't be returned.
	Headroom uint64
	// LargeHeap is the live heap size above which more garbage is allowed while the process is busy.
	LargeHeap uint64
}

// DefaultPolicy suits observations every few seconds.
func DefaultPolicy() Policy {
	return Policy{IdleBytes: 2 << 20, HeapBytes: 8 << 20, BinaryBytes: 64 << 20, BinaryIdle: time.Minute, Headroom: 32 << 20, LargeHeap: 128 << 20}
}

// scaled returns the policy for a process with the given live bytes. A large process allocates more while idle, and its
// collections cost more.
func (p Policy) scaled(live uint64) Policy {
	p.IdleBytes = max(p.IdleBytes, live/16)
	p.HeapBytes = max(p.HeapBytes, live/2)
	return p
}

// state is what decide remembers between observations. All sizes are total bytes
// allocated since the process started. The zero value is that of a new process.
type state struct {
	allocated      uint64    // at the last observation
	heapReclaimed  uint64    // when the heap was last reclaimed
	binaryReleased uint64    // when the binary's pages were last released
	idleSince      time.Time // zero while the process is busy
}

// action specifies what to reclaim.
type action struct{ heap, binary bool }

// decide returns what to reclaim now. allocated is the total of bytes allocated since the
// process started.
func decide(p Policy, s state, allocated uint64, now time.Time) (state, action) {
	var a action
	if allocated-s.allocated > p.IdleBytes {
		s.idleSince = time.Time{}
	} else if s.idleSince.IsZero() {
		s.idleSince = now
	}
	s.allocated = allocated
	if s.idleSince.IsZero() {
		return s, a
	}
	if allocated-s.heapReclaimed >= p.HeapBytes {
		a.heap, s.heapReclaimed = true, allocated
	}
	if allocated-s.binaryReleased >= p.BinaryBytes && now.Sub(s.idleSince) >= p.BinaryIdle {
		a.binary, s.binaryReleased = true, allocated
	}
	return s, a
}

// gcPercent returns the value for debug.SetGCPercent: Go's default if the live heap exceeds the headroom, and more for
// a smaller heap. While the process is busy, a large heap may accumulate one interval's allocations (recently), because
// marking it many times per second would take a quarter of the CPU time. That growth is capped at limit/busyShare.
func gcPercent(p Policy, live, recently, limit uint64) int {
	const byDefault, most, mostOfLarge = 100, 400, 300
	live = max(live, 1)
	if live < p.LargeHeap {
		return int(min(max(p.Headroom*100/live, byDefault), most))
	}
	room := limit / busyShare
	return int(min(max(min(recently, room-min(room, live))*100/live, byDefault), mostOfLarge))
}

// busyShare caps the heap growth that gcPercent allows a busy process, at a quarter of the memory limit.
const busyShare = 4
