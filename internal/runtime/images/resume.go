package images

import (
	"context"
	"fmt"
	"sync"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// resumeWindow is how long an interrupted download is kept for the next attempt. It exceeds the node agent's maximum
// backoff of five minutes.
const resumeWindow = 10 * time.Minute

// partialPull holds the progress of an unfinished pull: a lease on its content and layers, and the downloads of
// uncommitted layers.
type partialPull struct {
	lease string

	mu     sync.Mutex
	spools map[string]*spool
}

func spoolKey(desc ocispec.Descriptor) string { return fmt.Sprint(desc.Digest, " ", desc.Size) }

// take removes and returns the earlier download of a blob, or nil.
func (p *partialPull) take(desc ocispec.Descriptor) *spool {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.spools[spoolKey(desc)]
	delete(p.spools, spoolKey(desc))
	return s
}

func (p *partialPull) keep(desc ocispec.Descriptor, s *spool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if other := p.spools[spoolKey(desc)]; other != nil { // an image can have the same layer twice
		other.close()
	}
	p.spools[spoolKey(desc)] = s
}

func (p *partialPull) dropDownloads() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.spools {
		s.close()
	}
	clear(p.spools)
}

// interruptedPulls holds interrupted pulls, by pull key, so that they can be resumed.
type interruptedPulls struct {
	mu   sync.Mutex
	kept map[string]*keptPull
}

type keptPull struct {
	partial *partialPull
	resumed chan struct{}
}

// acquire returns the interrupted pull with the same key, or a new one.
func (r *interruptedPulls) acquire(ctx context.Context, s *Store, key string) (*partialPull, error) {
	r.mu.Lock()
	kept := r.kept[key]
	delete(r.kept, key)
	if kept != nil {
		close(kept.resumed)
	}
	r.mu.Unlock()
	if kept != nil {
		return kept.partial, nil
	}
	lease, err := s.newLease(ctx, "pull")
	return &partialPull{lease: lease, spools: map[string]*spool{}}, err
}

// save keeps an interrupted pull for resumeWindow.
func (r *interruptedPulls) save(s *Store, key string, partial *partialPull) {
	kept := &keptPull{partial: partial, resumed: make(chan struct{})}
	r.mu.Lock()
	if r.kept == nil {
		r.kept = map[string]*keptPull{}
	}
	r.kept[key] = kept
	r.mu.Unlock()
	s.background(func(ctx context.Context) {
		select {
		case <-kept.resumed:
		case <-time.After(resumeWindow):
		case <-ctx.Done():
		}
		if !r.expire(key, kept) {
			return
		}
		partial.dropDownloads()
		if ctx.Err() == nil { // during shutdown, leave the lease for the next Open to delete
			s.endLease(partial.lease, func(context.Context) {}, ErrInterrupted)
		}
	})
}

// expire drops an interrupted pull that was saved for resuming. It returns false if the pull has already been resumed.
func (r *interruptedPulls) expire(key string, kept *keptPull) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.kept[key] == kept {
		delete(r.kept, key)
	}
	select {
	case <-kept.resumed:
		return false
	default:
		return true
	}
}
