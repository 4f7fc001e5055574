package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// ElectionPeriods is the timing of a leader election. The leader renews its Lease at the Renew interval, a multiple of Retry.
// Other servers watch it, and take over after Duration without a renewal. The leader stops its
// component if it cannot renew within Deadline, or immediately if another server has the Lease.
type ElectionPeriods struct{ Duration, Deadline, Renew, Retry time.Duration }

// term returns how long a leader keeps running without renewing its Lease. client-go requires this to exceed Deadline.
func (p ElectionPeriods) term() time.Duration { return max(p.Duration, p.Deadline+time.Second) }

var (
	// Alone is the leader election timing for a single-server cluster. No other server can take over, so the leader
	// keeps running even if renewals fail for minutes. Renewals are infrequent because each one is a disk write.
	Alone = ElectionPeriods{Duration: 30 * time.Second, Deadline: 10 * time.Minute, Renew: 10 * time.Second, Retry: 10 * time.Second}
	// Several is the leader election timing for a highly available cluster. If the leader is killed, failover takes at
	// most Duration. Each renewal is a disk write on every server. Duration - Renew must outlast an etcd election,
	// so that the loss of another server does not end the term.
	Several = ElectionPeriods{Duration: 3 * time.Second, Deadline: 2 * time.Second, Renew: time.Second, Retry: 500 * time.Millisecond}
)

// releaseTimeout bounds the release of a Lease.
const releaseTimeout = time.Second

// ElectionConfig configures RunElected.
type ElectionConfig struct {
	Client   kubernetes.Interface
	Lease    string // name in kube-system
	Identity string // unique in the cluster, and the same at every start
	// Periods returns the lease timing, and a channel that is closed when the timing may have changed. After a change,
	// the leader releases the Lease and competes for it again.
	Periods func() (ElectionPeriods, <-chan struct{})
	// Lead runs the component until ctx is cancelled, and returns when it has stopped. An error ends the election.
	Lead func(ctx context.Context) error
	Log  *slog.Logger
}

// RunElected calls Lead whenever this server holds the Lease, until ctx is cancelled. The API must stay available for another
// releaseTimeout, so that the Lease can be released.
func RunElected(ctx context.Context, c ElectionConfig) error {
	for ctx.Err() == nil {
		if err := c.term(ctx); err != nil {
			return fmt.Errorf("%s: %w", c.Lease, err)
		}
	}
	return nil
}

// term waits for the Lease and leads until the Lease is lost, the periods change or ctx is cancelled.
func (c ElectionConfig) term(ctx context.Context) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	periods, changed := c.Periods()
	go func() {
		for now := periods; now == periods; now, changed = c.Periods() {
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
		end()
	}()
	lock := newLeaseLock(&resourcelock.LeaseLock{
		LeaseMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: c.Lease}, Client: c.Client.CoordinationV1(),
		LockConfig: resourcelock.ResourceLockConfig{Identity: c.Identity},
	}, periods, end)
	lock.vacancy = &vacancy{watch: c.watchLease}
	defer lock.expiry.Stop()
	led := make(chan error, 1)
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Name: c.Lease, Lock: lock, LeaseDuration: periods.term(), RenewDeadline: periods.Deadline, RetryPeriod: periods.Retry,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) {
				c.Log.Info("Acquired leadership", "lease", c.Lease)
				err := c.Lead(ctx)
				end()
				led <- err
			},
			OnStoppedLeading: func() {},
		},
	})
	if err != nil {
		return err
	}
	elector.Run(ctx)
	if !lock.acquired {
		return nil
	}
	if err := <-led; err != nil {
		return err
	}
	c.Log.Info("Lost leadership", "lease", c.Lease)
	if err := releaseLease(context.WithoutCancel(ctx), lock); err != nil {
		c.Log.Warn("Failed to release a lease; another server can acquire it once it expires", "lease", c.Lease, "err", err)
	}
	return nil
}

// leaseLock wraps a resource lock to end leadership as soon as the Lease may have expired. On its own, client-go's
// elector is slow to step down after the process has been paused. leaseLock also records whether the Lease was ever
// acquired, in which case the caller must wait for the Lead callback to return.
type leaseLock struct {
	resourcelock.Interface
	duration time.Duration // Lease duration advertised to the other servers
	term     time.Duration // how long leadership lasts without a renewal
	expiry   *time.Timer   // fires when the last renewal is older than term
	interval time.Duration // between renewals
	renewed  time.Time     // when the last successful renewal began
	end      func()
	acquired bool
	vacancy  *vacancy
}

func newLeaseLock(lock resourcelock.Interface, p ElectionPeriods, end func()) *leaseLock {
	l := &leaseLock{Interface: lock, duration: p.Duration, term: p.term(), interval: p.Renew, end: end, expiry: time.AfterFunc(p.term(), end)}
	l.expiry.Stop()
	return l
}

// RecordEvent is called by the elector when it has acquired the Lease, and when it stops.
func (l *leaseLock) RecordEvent(string) { l.acquired = true }

// Get reads the Lease. A candidate waits until it is vacant, and a leader ends its leadership if another server has it.
func (l *leaseLock) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	if !l.acquired {
		return l.vacancy.await(ctx, l.Interface)
	}
	record, raw, err := l.Interface.Get(ctx)
	if err == nil && record.HolderIdentity != l.Identity() {
		l.end()
	}
	return record, raw, err
}

// Create takes the Lease.
func (l *leaseLock) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return l.renew(record, func(r resourcelock.LeaderElectionRecord) error { return l.Interface.Create(ctx, r) })
}

// Update takes the Lease or renews it. client-go's elector has one interval for reading and for renewing, so Update skips
// renewals that are not due. Only a renewal that is written extends the term.
func (l *leaseLock) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	if l.acquired && time.Since(l.renewed) < l.interval {
		return nil
	}
	return l.renew(record, func(r resourcelock.LeaderElectionRecord) error { return l.Interface.Update(ctx, r) })
}

func (l *leaseLock) renew(record resourcelock.LeaderElectionRecord, write func(resourcelock.LeaderElectionRecord) error) error {
	began := time.Now()
	record.LeaseDurationSeconds = int(l.duration / time.Second)
	err := write(record)
	if err == nil {
		l.renewed = began
		l.expiry.Reset(l.term - time.Since(began))
	}
	return err
}

// releaseLease gives the Lease up if this server still holds it.
func releaseLease(ctx context.Context, lock *leaseLock) error {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	held, _, err := lock.Get(ctx)
	if err != nil {
		return err
	}
	if held.HolderIdentity != lock.Identity() {
		return errors.New("another server has acquired it")
	}
	now := metav1.Now()
	return lock.Interface.Update(ctx, resourcelock.LeaderElectionRecord{LeaderTransitions: held.LeaderTransitions, LeaseDurationSeconds: 1, RenewTime: now, AcquireTime: now})
}
