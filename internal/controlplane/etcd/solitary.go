package etcd

import (
	"path/filepath"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// solitaryFile marks a member that has a peer port, but that no other member has asked to join.
const solitaryFile = "solitary"

func solitaryPath(dir string) string { return filepath.Join(memberDir(dir), solitaryFile) }

// MarkSolitary records that the embedded member has never had peers, so that Solitary returns true until one joins. Call
// it before saving the first peer port. It does nothing if the member already has a peer port.
func (s *Store) MarkSolitary() error {
	if s.member == nil || s.PeerPort() != 0 {
		return nil
	}
	s.solitary.Store(true)
	return atomicfile.Write(solitaryPath(s.dir), nil, 0o600)
}

// clearSolitary removes the mark. It must succeed before a member is added.
func (s *Store) clearSolitary() error {
	if err := fspath.RemoveIfExists(solitaryPath(s.dir)); err != nil {
		return err
	}
	s.solitary.Store(false)
	return nil
}

// Solitary reports whether the member has a peer port, but has never had peers.
func (s *Store) Solitary() bool { return s.solitary.Load() }

// IsSolitary is like Store.Solitary, for the state in dir.
func IsSolitary(dir string) bool { return fspath.Exists(solitaryPath(dir)) }

// clearStaleSolitary removes the mark if an older release, which does not know it, has added members.
func (s *Store) clearStaleSolitary() error {
	if len(s.member.Cluster().Members()) > 1 {
		return s.clearSolitary()
	}
	return nil
}
