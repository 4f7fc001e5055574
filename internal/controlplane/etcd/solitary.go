package etcd

import (
	"path/filepath"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// solitaryFile is a marker file. It exists from when a single etcd member starts listening for peers until the first
// peer asks to join.
const solitaryFile = "solitary"

func solitaryPath(dir string) string { return filepath.Join(memberDir(dir), solitaryFile) }

// MarkSolitary records on disk that the etcd member has never had peers. The first join clears that record. Call
// MarkSolitary before saving the member's first peer port; it does nothing once the member has a port.
func (s *Store) MarkSolitary() error {
	if s.member == nil || s.PeerPort() != 0 {
		return nil
	}
	s.solitary.Store(true)
	return atomicfile.Write(solitaryPath(s.dir), nil, 0o600)
}

// clearSolitary removes the marker file that means "never had peers". It must succeed before a member is added.
func (s *Store) clearSolitary() error {
	if err := fspath.RemoveIfExists(solitaryPath(s.dir)); err != nil {
		return err
	}
	s.solitary.Store(false)
	return nil
}

// Solitary reports whether the etcd member listens for peers, but none has ever joined.
func (s *Store) Solitary() bool { return s.solitary.Load() }

// IsSolitary reports whether the etcd member stored in dir is set up to accept peers, but none has ever joined.
func IsSolitary(dir string) bool { return fspath.Exists(solitaryPath(dir)) }
