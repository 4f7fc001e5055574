package cluster

import (
	"net/netip"

	"github.com/proa-project/proa/internal/sys/hostnet"
)

// HasAddress reports whether the host is on and has an address. It may be called while the host is powered off or on.
func (h *Host) HasAddress(addr netip.Addr) (has bool) {
	if path := h.network.Load(); path != nil {
		_ = inNamespace(*path, func() error { // fails only if the host has just been powered off
			has = hostnet.IsLocal(addr)
			return nil
		})
	}
	return has
}
