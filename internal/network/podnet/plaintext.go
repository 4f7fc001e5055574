package podnet

import (
	"cmp"
	"errors"
	"net/netip"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

func (p Peer) hasKey() bool { return p.Key != wgtypes.Key{} }

// mustEncrypt reports whether the peer is unreachable without a WireGuard session. Both ends come to the same result.
// A peer without a key is about to publish one, or its lack of WireGuard. The caller holds the lock.
func (t *Tunnel) mustEncrypt(p Peer) bool {
	peerExempt := p.noWireGuard && !p.hasKey()
	plaintext := p.sameHost || t.exempt() || peerExempt
	return t.RequireEncryption || !plaintext
}

// exempt reports whether the host's kernel lacks WireGuard. Another error, such as a port that is in use, does not allow
// plaintext. The caller holds the lock.
func (t *Tunnel) exempt() bool { return errors.Is(t.wireguard.missing, errors.ErrUnsupported) }

// noteWithheld updates t.withheld. The caller holds the lock.
func (t *Tunnel) noteWithheld() {
	withheld := map[netip.Prefix]time.Time{}
	for _, p := range t.peers {
		if _, responds := t.wireguard.since[p.Key]; !responds && t.mustEncrypt(p) {
			withheld[p.Pods] = cmp.Or(t.withheld[p.Pods], t.wireguard.now())
		}
	}
	t.withheld = withheld
}

// withholds reports whether the peer has been unreachable, for lack of a session, for longer than a handshake takes.
func (t *Tunnel) withholds(p Peer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	since, ok := t.withheld[p.Pods]
	return ok && t.wireguard.now().Sub(since) >= stallTime
}
