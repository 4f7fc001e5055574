package membership

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// vacancy lets a candidate take over at the moment that a Lease expires. client-go's elector polls, with jitter, both to
// see the last renewal and to try again, which adds up to twice its retry period.
type vacancy struct {
	// watch notifies of changes. It only saves time: what counts is read from the lock.
	watch func(context.Context) (watch.Interface, error)

	seen  resourcelock.LeaderElectionRecord
	since time.Time // when seen was first read, which is after its holder began to count its term
}

func (c ElectionConfig) watchLease(ctx context.Context) (watch.Interface, error) {
	only := fields.OneTermEqualSelector(metav1.ObjectNameField, c.Lease).String()
	return c.Client.CoordinationV1().Leases(metav1.NamespaceSystem).Watch(ctx, metav1.ListOptions{FieldSelector: only, ResourceVersion: "0"})
}

// await reads a lock until no other candidate holds it. An expired record is returned without its holder. The lock's next
// update fails if that holder has renewed it since.
func (v *vacancy) await(ctx context.Context, lock resourcelock.Interface) (*resourcelock.LeaderElectionRecord, []byte, error) {
	var changes watch.Interface
	defer func() {
		if changes != nil {
			changes.Stop()
		}
	}()
	for {
		record, raw, err := lock.Get(ctx)
		if err != nil || record.HolderIdentity == "" || record.HolderIdentity == lock.Identity() {
			return record, raw, err
		}
		if record.HolderIdentity != v.seen.HolderIdentity || !record.RenewTime.Equal(&v.seen.RenewTime) {
			v.seen = *record
			v.since = time.Now()
		}
		left := time.Duration(record.LeaseDurationSeconds)*time.Second - time.Since(v.since)
		if left <= 0 {
			record.HolderIdentity = ""
			return record, nil, nil
		}

		// Without a watch, the elector calls again after its retry period.
		if changes == nil {
			opened, err := v.watch(ctx)
			if err != nil {
				return record, raw, nil //nolint:nilerr // the record is valid
			}
			changes = opened
		}
		select {
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		case <-time.After(left):
		case _, open := <-changes.ResultChan():
			if !open {
				return record, raw, nil
			}
		}
	}
}
