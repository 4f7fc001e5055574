package join

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// Provision writes a node's credentials to dir, so that Open needs no token. It is for nodes on a server's own host. The
// credentials are always new, because the previous ones may have expired or been retired.
func Provision(dir, node string, keys pki.Keyring) error {
	m := &Member{config: Config{Dir: dir, Node: node}}
	issued, err := keys.Signing.CA.Client(m.subject().CommonName, m.subject().Organization...)
	if err != nil {
		return err
	}
	cert, key, err := pki.PEM(issued)
	if err := errors.Join(err, os.MkdirAll(dir, 0o700), m.openClientStore()); err != nil {
		return err
	}
	previous, _ := os.Readlink(m.client.CurrentPath())
	if _, err := m.client.Update(cert, key); err != nil {
		return err
	}
	if current, _ := os.Readlink(m.client.CurrentPath()); previous != "" && filepath.Base(current) != filepath.Base(previous) {
		// Remove the previous certificate, or one file would accumulate at every start.
		_ = os.Remove(filepath.Join(dir, filepath.Base(previous)))
	}
	trust := keys.Trust()
	if stored, _ := os.ReadFile(m.caPath()); bytes.Equal(stored, trust.CAs) {
		return nil
	}
	return m.saveTrust(trust)
}

// saveTrust stores the tunnel's network ID and then the CAs. In the opposite order, a crash could lose the ID, which
// can be derived only from the cluster's first CA.
func (m *Member) saveTrust(trust pki.Trust) error {
	if err := atomicfile.Write(m.networkPath(), fmt.Appendln(nil, trust.Network), 0o600); err != nil {
		return err
	}
	return atomicfile.Write(m.caPath(), trust.CAs, 0o600)
}
