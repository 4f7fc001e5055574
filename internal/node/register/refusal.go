package register

import (
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// refusalGracePeriod is how long the API server may reject the node's status updates before the failure counts as
// persistent. A webhook whose server is a pod of this node needs a few seconds after a restart.
const refusalGracePeriod = 15 * time.Second

// refusal is an error with which the API server has rejected every status update since a given time.
type refusal struct {
	err   error
	since time.Time
}

// next returns the refusal after a status update returned err.
func (f refusal) next(err error, now time.Time) refusal {
	if !apierrors.IsInternalError(err) && !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) || etcdTimedOut(err) {
		return refusal{}
	}
	if f.err != nil {
		now = f.since
	}
	return refusal{err, now}
}

// etcdTimedOut reports whether etcd took too long, as on a slow disk or a busy host. Such updates are delayed, not
// rejected.
func etcdTimedOut(err error) bool {
	return strings.Contains(err.Error(), "etcdserver: request timed out")
}

// lasting returns the error if it has persisted too long to be transient.
func (f refusal) lasting(now time.Time) error {
	if f.err == nil || now.Sub(f.since) < refusalGracePeriod {
		return nil
	}
	return fmt.Errorf("the API server rejects its status updates: %w", f.err)
}

func (r *Registrar) noteRefusal(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refusal = r.refusal.next(err, r.cfg.Now())
}

// Refused returns why the API server has been rejecting the node's status updates for a while, as with an admission
// webhook that does not respond. It returns nil if they are accepted.
func (r *Registrar) Refused() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refusal.lasting(r.cfg.Now())
}
