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

// Provision issues a node's credentials directly from the cluster CA and writes them to dir, so that the node needs no
// join token. It is used for nodes that run on the same host as a server. Existing credentials are always replaced,
// because they may have expired or been signed by a retired CA.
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
		// Remove the previous certificate file. Otherwise every start would leave another file behind.
		_ = os.Remove(filepath.Join(dir, filepath.Base(previous)))
	}
	trust := keys.Trust()
	if stored, _ := os.ReadFile(m.caPath()); bytes.Equal(stored, trust.CAs) {
		return nil
	}
	return m.saveTrust(trust)
}

// saveTrust writes the cluster's tunnel network ID and its CAs to disk. The ID is written first because it is derived
// from the cluster's original CA: once that CA is overwritten, an ID lost in a crash could not be recomputed.
func (m *Member) saveTrust(trust pki.Trust) error {
	if err := atomicfile.Write(m.networkPath(), fmt.Appendln(nil, trust.Network), 0o600); err != nil {
		return err
	}
	return atomicfile.Write(m.caPath(), trust.CAs, 0o600)
}
