package register

import (
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// rejectionGracePeriod is how long the API server may reject the node's status updates before the failure counts as
// persistent. A webhook whose server is a pod of this node needs a few seconds after a restart.
const rejectionGracePeriod = 15 * time.Second

// rejection is an error with which the API server has rejected every status update since a given time.
type rejection struct {
	err   error
	since time.Time
}

// next returns the rejection after a status update returned err.
func (f rejection) next(err error, now time.Time) rejection {
	if !apierrors.IsInternalError(err) && !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) || etcdTimedOut(err) {
		return rejection{}
	}
	if f.err != nil {
		now = f.since
	}
	return rejection{err, now}
}

// etcdTimedOut reports whether etcd took too long, as on a slow disk or a busy host. Such updates are delayed, not
// rejected.
func etcdTimedOut(err error) bool {
	return strings.Contains(err.Error(), "etcdserver: request timed out")
}

// lasting returns the error if it has persisted too long to be transient.
func (f rejection) lasting(now time.Time) error {
	if f.err == nil || now.Sub(f.since) < rejectionGracePeriod {
		return nil
	}
	return fmt.Errorf("the API server rejects its status updates: %w", f.err)
}

func (r *Registrar) noteRejection(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rejection = r.rejection.next(err, r.cfg.Now())
}

// Rejected returns why the API server has been rejecting the node's status updates for a while, as with an admission
// webhook that does not respond. It returns nil if they are accepted.
func (r *Registrar) Rejected() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rejection.lasting(r.cfg.Now())
}
