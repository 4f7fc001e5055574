package credentials

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hpke"
	"encoding/json"
	"errors"

	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/advice"
)

var errCannotDecrypt = advice.Errorf("this server's keys do not decrypt the cluster's keyring: copy pki/%s from another server, or run %s",
	pki.KeyringFile, advice.Run("restore --settings"))

// envelope is a keyring as etcd stores it, inside a layer of encryption with the constant pki.Keyring.Secret.
//
// The keyring is encrypted with its own Seal, which each rotation replaces. Servers get the new Seal through their
// hostKey, never through the old Seal, so that a leaked keyring or backup opens no later envelope.
type envelope struct {
	Epoch  uint     `json:"epoch"`
	Sealed []byte   `json:"sealed"`
	Grants [][]byte `json:"grants"` // the Seal, encrypted to each server's public key with HPKE (RFC 9180)

	plain []byte // the keyring itself, in the data and backups of releases that had no Seal
}

const grantInfo = "proa keyring seal"

func kem() hpke.KEM { return hpke.DHKEM(ecdh.X25519()) }

// seal returns the value that stores k for the servers that have reported a public key.
func seal(k pki.Keyring, servers map[string]rotationReport) ([]byte, error) {
	sealed, err := encrypt(k.Seal, k)
	if err != nil {
		return nil, err
	}
	e := envelope{Epoch: k.Epoch, Sealed: sealed}
	for _, r := range servers {
		public, err := kem().NewPublicKey(r.Key)
		if err != nil {
			continue // the stored reports of earlier releases have no key
		}
		grant, err := hpke.Seal(public, hpke.HKDFSHA256(), hpke.AES256GCM(), []byte(grantInfo), k.Seal)
		if err != nil {
			return nil, err
		}
		e.Grants = append(e.Grants, grant)
	}
	return encrypt(k.Secret, e)
}

// parseEnvelope removes the outer encryption, which proves that the value belongs to this cluster.
func parseEnvelope(value, secret []byte) (e envelope, err error) {
	plain, err := decrypt(secret, value)
	if err != nil {
		return e, errCannotDecrypt
	}
	if err = json.Unmarshal(plain, &e); e.Sealed == nil {
		e.plain = plain
	}
	return e, err
}

// open decrypts the keyring with the Seal that the server already has, or with one that was granted to it.
func (e envelope) open(known []byte, own hostKey) (pki.Keyring, error) {
	if e.Sealed == nil {
		return pki.ParseKeyring(e.plain)
	}
	plain, err := decrypt(known, e.Sealed)
	if err != nil {
		plain, err = decrypt(e.grantFor(own), e.Sealed)
	}
	if err != nil {
		return pki.Keyring{}, errCannotDecrypt
	}
	return pki.ParseKeyring(plain)
}

// grantFor returns the Seal, or nil if it was not granted to the server.
func (e envelope) grantFor(own hostKey) []byte {
	for _, private := range own.keys() {
		for _, grant := range e.Grants {
			if key, err := hpke.Open(private, hpke.HKDFSHA256(), hpke.AES256GCM(), []byte(grantInfo), grant); err == nil {
				return key
			}
		}
	}
	return nil
}

// encrypt encrypts the JSON form of v.
func encrypt(key []byte, v any) ([]byte, error) {
	plain, marshalErr := json.Marshal(v)
	aead, err := newAEAD(key)
	if err := errors.Join(marshalErr, err); err != nil {
		return nil, err
	}
	return aead.Seal(nil, nil, plain, nil), nil
}

func decrypt(key, sealed []byte) ([]byte, error) {
	aead, err := newAEAD(key)
	if err != nil {
		return nil, err
	}
	return aead.Open(nil, nil, sealed, nil)
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
