package rotation

import (
	"bytes"
	"crypto/x509"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apiserver/pkg/authentication/serviceaccount"
	"k8s.io/apiserver/pkg/authentication/user"

	"github.com/proa-project/proa/internal/controlplane/pki"
)

const (
	// useWindow is how long a client is reported after it last used the old keys. It exceeds the one-minute interval at
	// which client-go reloads token files.
	useWindow = 2 * time.Minute
	// maxUses limits how many clients a server reports as still using the old keys.
	maxUses = 200
)

// Uses records the clients that authenticate with the old keys during the Signing stage. This finds credentials that are
// not tracked elsewhere: certificates from CertificateSigningRequests and older releases, and tokens cached by clients.
type Uses struct {
	old atomic.Pointer[oldKeys] // nil outside the Signing stage

	mu   sync.Mutex
	last map[string]time.Time // by client
}

type oldKeys struct {
	ca    []byte // subject key ID
	token string
}

func (u *Uses) watch(k pki.Keyring) {
	if k.Stage() != pki.Signing {
		u.old.Store(nil)
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.last = map[string]time.Time{}
	u.old.Store(&oldKeys{ca: k.Other.CA.Certificate().SubjectKeyId, token: k.Other.CA.TokenKeyID()})
}

// Record tracks whether the client of an authenticated request still uses the old keys. cert is nil, or token empty, if
// the request has none.
func (u *Uses) Record(who user.Info, cert *x509.Certificate, token string) {
	old := u.old.Load()
	if old == nil || slices.Contains(who.GetGroups(), user.NodesGroup) { // nodes report their own progress
		return
	}
	name, pod := who.GetName(), who.GetExtra()[serviceaccount.PodNameKey]
	if len(pod) > 0 {
		name += " in pod " + pod[0]
	}
	isOld := cert != nil && bytes.Equal(cert.AuthorityKeyId, old.ca) || keyID(token) == old.token
	u.mu.Lock()
	defer u.mu.Unlock()
	_, known := u.last[name]
	switch {
	case isOld && (known || len(u.last) < maxUses):
		u.last[name] = time.Now()
	case !isOld && len(pod) > 0:
		// A pod that uses the new keys has switched. Other entries must expire, because several clients may share a user
		// name.
		delete(u.last, name)
	}
}

// recent returns the sorted names of the clients that have used the old keys within useWindow.
func (u *Uses) recent(now time.Time) []string {
	if u.old.Load() == nil {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.last, func(_ string, at time.Time) bool { return now.Sub(at) > useWindow })
	return slices.Sorted(maps.Keys(u.last))
}
