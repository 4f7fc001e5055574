package register

import (
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// rejectionGracePeriod is how long the API server may reject the node's status updates before the failure counts as
// persistent. The delay lets an admission webhook that runs on this node come up after a restart.
const rejectionGracePeriod = 15 * time.Second

// rejection tracks consecutive rejected status updates: the latest error and the time of the first rejection.
type rejection struct {
	err   error
	since time.Time
}

// next returns the new rejection state, given the result of the latest status update.
func (f rejection) next(err error, now time.Time) rejection {
	if !apierrors.IsInternalError(err) && !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) || etcdTimedOut(err) {
		return rejection{}
	}
	if f.err != nil {
		now = f.since
	}
	return rejection{err, now}
}

// etcdTimedOut reports whether err is an etcd timeout, as on a slow disk or a busy host. A timeout does not count
// as a rejection of the status update.
func etcdTimedOut(err error) bool {
	return strings.Contains(err.Error(), "etcdserver: request timed out")
}

// lasting returns an error if status updates have been rejected for at least
// rejectionGracePeriod, and nil otherwise.
func (f rejection) lasting(now time.Time) error {
	if f.err == nil || now.Sub(f.since) < rejectionGracePeriod {
		return nil
	}
	return fmt.Errorf("the API server rejects the node's status updates: %w", f.err)
}

func (r *Registrar) noteRejection(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rejection = r.rejection.next(err, r.cfg.Now())
}

// Rejected returns an error if the API server has rejected the node's status updates for at least
// rejectionGracePeriod, for example because an admission webhook is down.
func (r *Registrar) Rejected() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rejection.lasting(r.cfg.Now())
}
