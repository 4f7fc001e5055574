package stats

import (
	"sync"
	"time"

	"github.com/proa-project/proa/internal/sys/blocking"
)

// concurrentSamples limits the reads that a sampler waits for concurrently.
const concurrentSamples = 4

// A sampler reads values that may never arrive, such as the usage of a volume whose server is down. It runs one read per
// key, and returns the last known value of a key whose read outlasts the patience.
type sampler[V any] struct {
	reads *blocking.Group
	// validFor returns how long a value saves further reads, given how long its read took. It may be nil.
	validFor func(took time.Duration) time.Duration
	// maxStale is how long after that it may stand in for an overdue read. Zero means forever.
	maxStale time.Duration

	round sync.Mutex // held by get, which would not wait for the reads that a concurrent call is about to start

	mu      sync.Mutex
	samples map[string]sample[V]
}

type sample[V any] struct {
	value      V
	validUntil time.Time
}

func newSampler[V any](patience time.Duration) *sampler[V] {
	return &sampler[V]{reads: blocking.NewGroup(concurrentSamples, patience), samples: map[string]sample[V]{}}
}

// get returns the known values of the keys, and forgets all others.
func (s *sampler[V]) get(reads map[string]func() V) map[string]V {
	s.round.Lock()
	defer s.round.Unlock()
	for key, read := range reads {
		s.mu.Lock()
		valid := time.Now().Before(s.samples[key].validUntil)
		s.mu.Unlock()
		if !valid {
			s.reads.GoOnce(key, func() { s.update(key, read) })
		}
	}
	s.reads.Wait()

	s.mu.Lock()
	defer s.mu.Unlock()
	values := make(map[string]V, len(reads))
	for key, last := range s.samples {
		if tooOld := s.maxStale > 0 && time.Since(last.validUntil) > s.maxStale; tooOld || reads[key] == nil {
			delete(s.samples, key)
		} else {
			values[key] = last.value
		}
	}
	return values
}

// isCurrent reports whether the values of all keys were valid at the given time, or have been read since.
func (s *sampler[V]) isCurrent(reads map[string]func() V, at time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range reads {
		if s.samples[key].validUntil.Before(at) {
			return false
		}
	}
	return true
}

func (s *sampler[V]) update(key string, read func() V) {
	began := time.Now()
	next := sample[V]{value: read()}
	next.validUntil = time.Now()
	if s.validFor != nil {
		next.validUntil = next.validUntil.Add(s.validFor(time.Since(began)))
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.samples[key] = next
}
