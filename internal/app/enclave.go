package app

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/enclave"
	"github.com/proa-project/proa/internal/cluster/host"
)

// serveEnclave maintains the enclave that this process runs in, if any.
func (s *system) serveEnclave(ctx context.Context, components *errgroup.Group) {
	if e, err := enclave.Open(s.layout); err == nil && e.Inside() {
		s.enclave = e
		components.Go(func() error { return e.Serve(ctx, s.log) })
	}
}

// isPrimary reports whether this node provides the kubelet's well-known port and directories.
func (s *system) isPrimary() bool {
	if s.enclave != nil {
		return s.enclave.OwnsKubeletDirs()
	}
	return host.ClaimPrimary(s.layout, s.log)
}
