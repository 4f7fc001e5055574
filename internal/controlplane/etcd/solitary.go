package etcd

import (
	"path/filepath"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// solitaryFile marks a member that has a peer port, but that no other member has asked to join.
const solitaryFile = "solitary"

func solitaryPath(dir string) string { return filepath.Join(memberDir(dir), solitaryFile) }

// MarkSolitary records that the embedded member has never had peers, so that SharedPeerPort stays 0 until one joins. Call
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

// SharedPeerPort is like PeerPort, but returns 0 if the member has never had peers.
func (s *Store) SharedPeerPort() uint16 {
	// Count the members too, because an older release adds members without removing the mark.
	if s.solitary.Load() && len(s.member.Cluster().Members()) == 1 {
		return 0
	}
	return s.PeerPort()
}

// HasMetPeers reports whether the member whose state is in dir has ever exchanged log indexes with another member.
func HasMetPeers(dir string) bool { return fspath.Exists(filepath.Join(memberDir(dir), witnessFile)) }
