package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// Stage is a stage of a key rotation (docs/adr/0012-revocation-and-rotation.md).
//
//	Stable ─▶ Trusting ─▶ Signing ─▶ Stable
type Stage int

const (
	// Stable means that there is one set of keys.
	Stable Stage = iota
	// Trusting means that the old keys are used for signing, and the new keys are already trusted.
	Trusting
	// Signing means that the new keys are used for signing, and the old keys are still trusted.
	Signing

	stages = 3
)

func (s Stage) String() string { return [stages]string{"stable", "trusting", "signing"}[s] }

// StageOf returns the rotation stage for an epoch. The epoch is the number of stage changes since the
// cluster was created.
func StageOf(epoch uint) Stage { return Stage(epoch % stages) }

// Maximum lengths of the cross-signed certificate chains. Each key rotation adds one certificate. The etcd limit is
// higher because a member loads its CAs only at startup, so it may still trust a CA from many rotations ago.
const maxCrossed, maxEtcdCrossed = 5, 50

// Keys are the keys that rotate together.
type Keys struct {
	CA         *Authority `json:"ca"` // the cluster CA, together with the service account signing key
	FrontProxy *Authority `json:"frontProxy"`
	// Etcd is the CA for etcd peers. It is set when a key rotation begins, and only if the cluster has a saved etcd CA.
	Etcd *Authority `json:"etcd,omitempty"`
}

// Keyring holds a cluster's keys and their rotation state. A keyring with a higher Epoch supersedes
// one with a lower Epoch.
type Keyring struct {
	Epoch   uint  `json:"epoch"`
	Signing Keys  `json:"signing"`
	Other   *Keys `json:"other,omitempty"` // keys that are trusted but do not sign; nil in the Stable stage
	// Switched is when the current signing keys became active. It is zero for a cluster's initial keys.
	Switched time.Time `json:"switched,omitzero"`
	// RetiredTokenKeys are the IDs of all service account keys that are no longer trusted.
	RetiredTokenKeys []string `json:"retiredTokenKeys,omitempty"`
	// Network identifies the cluster's tunnels between nodes. It is the NetworkID of the cluster's first CA.
	Network uint32 `json:"network"`
	// Secret authenticates the keyring in etcd. It is derived from the cluster's first CA key, and never changes.
	Secret []byte `json:"secret"`
	// Seal encrypts the keyring in etcd. Each rotation replaces it.
	Seal []byte `json:"seal,omitempty"`
}

// Stage returns the stage of the rotation.
func (k Keyring) Stage() Stage { return StageOf(k.Epoch) }

// Next returns the keyring for the next rotation stage. Leaving the Stable stage generates new keys.
func (k Keyring) Next(now time.Time) (Keyring, error) {
	next := k
	next.Epoch++
	switch next.Stage() {
	case Trusting:
		keys, err := k.Signing.successor(k.Epoch/stages + 2)
		if err != nil {
			return k, fmt.Errorf("generate new keys: %w", err)
		}
		next.Other, next.Seal = &keys, make([]byte, len(k.Secret))
		_, _ = rand.Read(next.Seal) // never fails
	case Signing:
		next.Signing, next.Other, next.Switched = *k.Other, &k.Signing, now
	case Stable:
		next.Other, next.RetiredTokenKeys = nil, append(slices.Clone(k.RetiredTokenKeys), k.Other.CA.TokenKeyID())
	}
	return next, nil
}

// Trusted returns the trusted keys, signing keys first.
func (k Keyring) Trusted() []Keys {
	if k.Other == nil {
		return []Keys{k.Signing}
	}
	return []Keys{k.Signing, *k.Other}
}

// Trust is the public part of a keyring. Nodes use it to track key rotations.
type Trust struct {
	Epoch    uint   `json:"epoch"`
	CAs      []byte `json:"cas"`      // PEM; the first is the signing CA
	TokenKey string `json:"tokenKey"` // ID of the key that signs service account tokens
	Network  uint32 `json:"network"`  // identifies the cluster's tunnels; see NetworkID
}

// NetworkID derives the number that distinguishes a cluster's tunnels from other clusters' tunnels. All nodes must
// agree on it, so it is always derived from the cluster's first CA.
func NetworkID(ca *x509.Certificate) uint32 {
	sum := sha256.Sum256(ca.Raw)
	return binary.BigEndian.Uint32(sum[:])
}

// TrustPath is the URL path at which the API server publishes its trusted CAs and key rotation state.
const TrustPath = "/proa/trust"

// Trust returns the public part of the keyring.
func (k Keyring) Trust() Trust {
	t := Trust{Epoch: k.Epoch, Network: k.Network, TokenKey: k.Signing.CA.TokenKeyID()}
	for _, keys := range k.Trusted() {
		t.CAs = append(t.CAs, keys.CA.CertPEM()...)
	}
	return t
}

// FrontProxyCAs returns the trusted front proxy CAs in PEM.
func (k Keyring) FrontProxyCAs() (bundle []byte) {
	for _, keys := range k.Trusted() {
		bundle = append(bundle, keys.FrontProxy.CertPEM()...)
	}
	return bundle
}

func (k Keyring) etcdCAs() (bundle []byte) {
	for _, keys := range k.Trusted() {
		bundle = append(bundle, keys.Etcd.CertPEM()...)
	}
	return bundle
}

// TokenKeyID returns the "kid" header of the tokens that the service account key signs.
func (a *Authority) TokenKeyID() string {
	der, _ := x509.MarshalPKIXPublicKey(a.ServiceAccountKey.Public()) // cannot fail for an ECDSA key that was loaded
	sum := sha256.Sum256(der)
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func (k Keys) successor(generation uint) (next Keys, err error) {
	if next.CA, err = k.CA.successor(fmt.Sprint("proa-ca-", generation), maxCrossed); err != nil {
		return next, err
	}
	if next.FrontProxy, err = k.FrontProxy.successor(fmt.Sprint("proa-front-proxy-ca-", generation), maxCrossed); err != nil {
		return next, err
	}
	if k.Etcd != nil {
		if next.Etcd, err = k.Etcd.successor(fmt.Sprint("proa-etcd-ca-", generation), maxEtcdCrossed); err != nil {
			return next, err
		}
	}
	next.CA.ServiceAccountKey, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	return next, err
}

// successor returns a new root CA, cross-signed by the receiver. Clients that trust only the old CA accept the new CA's
// certificates, but clients that trust only the new CA reject the old CA's certificates.
func (a *Authority) successor(commonName string, maxChain int) (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	cert, err := selfSign(commonName, key)
	if err != nil {
		return nil, err
	}
	cross, err := x509.CreateCertificate(rand.Reader, cert, a.cert, key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	earlier := a.cross
	if len(earlier) == 0 {
		// On the first rotation, add the original CA to the chain. A host that joins with that CA's hash looks for it
		// there.
		earlier = [][]byte{a.cert.Raw}
	}
	return &Authority{cert: cert, key: key, cross: append([][]byte{cross}, earlier[:min(len(earlier), maxChain-1)]...)}, nil
}

// CrossPEM returns the cross-signed chain that links this CA to its predecessors. It is empty for a cluster's first CA.
func (a *Authority) CrossPEM() []byte { return chainPEM(a.cross) }
