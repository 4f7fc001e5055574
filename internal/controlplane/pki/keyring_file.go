package pki

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// KeyringFile is the file that stores the Keyring. It is created by the first key rotation and replaced atomically.
// Once it exists it is authoritative, and the kubeadm-style files (ca.crt, ca.key and so on) are only copies.
const KeyringFile = "keyring.json"

// OpenKeyring loads the keyring in dir, and exports its keys to kubeadm-style files such as ca.crt and ca.key. If the
// exists argument is false, the cluster is new and missing keys are generated.
func OpenKeyring(dir string, exists bool) (Keyring, error) {
	k, err := readKeyring(dir)
	if err == nil {
		return k, k.export(dir)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return k, fmt.Errorf("%w: %w", ErrLost, err)
	}
	open := Open
	if exists {
		open = OpenExisting
	}
	if k.Signing.CA, err = open(dir); err != nil {
		return k, err
	}
	secret := sha256.Sum256(append([]byte("proa keyring"), keyDER(k.Signing.CA.key)...))
	k.Secret, k.Network = secret[:], NetworkID(k.Signing.CA.cert)
	k.Signing.FrontProxy, err = OpenFrontProxy(dir)
	return k, err
}

func readKeyring(dir string) (Keyring, error) {
	path := filepath.Join(dir, KeyringFile)
	data, err := os.ReadFile(path)
	if err != nil {
		return Keyring{}, err
	}
	k, err := ParseKeyring(data)
	if err != nil {
		return Keyring{}, fmt.Errorf("%s: %w", path, err)
	}
	return k, nil
}

// ParseKeyring decodes and validates the JSON form of a Keyring.
func ParseKeyring(data []byte) (k Keyring, err error) {
	if err := json.Unmarshal(data, &k); err != nil {
		return k, err
	}
	complete := (k.Other == nil) == (k.Stage() == Stable) && len(k.Secret) == sha256.Size
	for _, keys := range k.Trusted() {
		complete = complete && keys.CA != nil && keys.CA.ServiceAccountKey != nil && keys.FrontProxy != nil && (keys.Etcd == nil) == (k.Signing.Etcd == nil)
	}
	if !complete {
		return k, errors.New("the keyring is incomplete")
	}
	if k.Seal == nil && k.Epoch > 0 { // earlier releases encrypted their keyrings with the Secret alone
		k.Seal = k.Secret
	}
	return k, nil
}

// Save stores the keyring in dir. After a crash, dir has either the previous keyring or this one.
func (k Keyring) Save(dir string) error {
	if err := atomicfile.WriteJSON(filepath.Join(dir, KeyringFile), k); err != nil {
		return err
	}
	return k.export(dir)
}

// export writes the keys to kubeadm-style files (ca.crt, ca.key and so on), skipping files that are up to date.
func (k Keyring) export(dir string) error {
	files := map[string][]byte{
		"ca.crt": k.Trust().CAs, "ca.key": keyPEM(k.Signing.CA.key), "sa.key": keyPEM(k.Signing.CA.ServiceAccountKey),
		"front-proxy-ca.crt": k.FrontProxyCAs(), "front-proxy-ca.key": keyPEM(k.Signing.FrontProxy.key),
	}
	if k.Signing.Etcd != nil {
		files[etcdCA+".crt"], files[etcdCA+".key"] = k.etcdCAs(), keyPEM(k.Signing.Etcd.key)
	}
	for name, data := range files {
		path := filepath.Join(dir, name)
		if have, err := os.ReadFile(path); err == nil && bytes.Equal(have, data) {
			continue
		}
		if err := atomicfile.Write(path, data, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// KeepLaterKeyring keeps a restore from reviving retired keys. If the current keyring belongs to the same cluster as
// the restored keyring and is newer, it is copied into the restored directory.
func KeepLaterKeyring(current, restored string) error {
	have, err := readKeyring(current)
	if err != nil {
		return nil //nolint:nilerr // the keys were never rotated, or are lost
	}
	old, err := OpenKeyring(restored, true)
	if err != nil || have.Epoch <= old.Epoch || !bytes.Equal(have.Secret, old.Secret) {
		return err
	}
	return have.Save(restored)
}

// SignsWithRetired reports whether the cluster has retired the signing keys in dir. The epoch argument is the cluster's
// current key rotation counter (Keyring.Epoch).
func SignsWithRetired(dir string, epoch uint) bool {
	k, _ := readKeyring(dir) // without a keyring, the epoch is 0
	return (k.Epoch+1)/stages < epoch/stages
}

// storedAuthority is the JSON form of an Authority. All fields are DER-encoded.
type storedAuthority struct {
	Cert              []byte   `json:"cert"`
	Key               []byte   `json:"key"`
	Cross             [][]byte `json:"cross,omitempty"`
	ServiceAccountKey []byte   `json:"serviceAccountKey,omitempty"`
}

// MarshalJSON encodes the CA with its private keys.
func (a *Authority) MarshalJSON() ([]byte, error) {
	s := storedAuthority{Cert: a.cert.Raw, Key: keyDER(a.key), Cross: a.cross}
	if a.ServiceAccountKey != nil {
		s.ServiceAccountKey = keyDER(a.ServiceAccountKey)
	}
	return json.Marshal(s)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (a *Authority) UnmarshalJSON(data []byte) (err error) {
	var s storedAuthority
	if err := json.Unmarshal(data, &s); err != nil {
		return err
	}
	a.cross = s.Cross
	if a.cert, err = x509.ParseCertificate(s.Cert); err != nil {
		return err
	}
	if a.key, err = parseKey(s.Key); err != nil {
		return err
	}
	if !a.key.PublicKey.Equal(a.cert.PublicKey) {
		return errors.New("a CA does not match its private key")
	}
	if s.ServiceAccountKey != nil {
		a.ServiceAccountKey, err = parseKey(s.ServiceAccountKey)
	}
	return err
}

func keyDER(key *ecdsa.PrivateKey) []byte {
	der, _ := x509.MarshalPKCS8PrivateKey(key) // cannot fail for an ECDSA key that was loaded or generated
	return der
}

func keyPEM(key *ecdsa.PrivateKey) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER(key)})
}

func parseKey(der []byte) (*ecdsa.PrivateKey, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("the key is a %T, want an ECDSA key", parsed)
	}
	return key, nil
}
