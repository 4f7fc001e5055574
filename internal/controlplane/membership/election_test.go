package membership

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	k8stesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/proa-project/proa/internal/kube/fake"
)

// candidate runs until its context is cancelled, and counts its terms.
type candidate struct {
	terms   atomic.Int32
	leading atomic.Bool
	ended   chan struct{}
}

func start(
	ctx context.Context, t *testing.T, client kubernetes.Interface, identity string, periods func() (ElectionPeriods, <-chan struct{}),
) *candidate {
	c := &candidate{ended: make(chan struct{})}
	go func() {
		defer close(c.ended)
		err := RunElected(ctx, ElectionConfig{
			Client: client, Lease: "l", Identity: identity, Periods: periods, Log: slog.New(slog.DiscardHandler),
			Lead: func(ctx context.Context) error {
				c.terms.Add(1)
				c.leading.Store(true)
				<-ctx.Done()
				c.leading.Store(false)
				return nil
			},
		})
		if err != nil {
			t.Error(err)
		}
	}()
	return c
}

func always(p ElectionPeriods) func() (ElectionPeriods, <-chan struct{}) {
	return func() (ElectionPeriods, <-chan struct{}) { return p, nil }
}

func TestGracefulStopHandsOverImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewClientset()
		ctx, stop := context.WithCancel(t.Context())
		first := start(ctx, t, client, "first", always(Several))
		time.Sleep(time.Millisecond)
		if !first.leading.Load() {
			t.Fatal("the free lease was not acquired immediately")
		}
		ctx, stopSecond := context.WithCancel(t.Context())
		second := start(ctx, t, client, "second", always(Several))
		time.Sleep(time.Minute)
		if second.leading.Load() || !first.leading.Load() {
			t.Fatal("two lead, or none")
		}
		stop()
		<-first.ended
		synctest.Sleep(time.Millisecond)
		if !second.leading.Load() {
			t.Error("the lease was not released")
		}
		stopSecond()
		<-second.ended
	})
}

// A killed server releases nothing. Its next start takes the lease back immediately, and others
// within the time that Several promises.
func TestTheLeaseOfAKilledServer(t *testing.T) {
	for identity, within := range map[string]time.Duration{"killed": time.Millisecond, "other": Several.Duration + time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			now, holder, seconds := metav1.NowMicro(), "killed", int32(Several.Duration/time.Second)
			client := fake.NewClientset(&coordinationv1.Lease{
				ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: "l"},
				Spec:       coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: &seconds, AcquireTime: &now, RenewTime: &now},
			})
			ctx, stop := context.WithCancel(t.Context())
			c := start(ctx, t, client, identity, always(Several))
			time.Sleep(within)
			if !c.leading.Load() {
				t.Errorf("%s does not lead after %v", identity, within)
			}
			stop()
			<-c.ended
		})
	}
}

// The old leader's term may last until its last renewal is Duration old.
func TestACandidateTakesOverWhenTheLeaseExpiresAndNoSooner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewClientset()
		leases := client.CoordinationV1().Leases(metav1.NamespaceSystem)
		lease, err := leases.Create(t.Context(), &coordinationv1.Lease{
			ObjectMeta: metav1.ObjectMeta{Name: "l"},
			Spec:       coordinationv1.LeaseSpec{HolderIdentity: new("old"), LeaseDurationSeconds: new(int32(Several.Duration / time.Second))},
		}, metav1.CreateOptions{})
		ctx, stop := context.WithCancel(t.Context())
		c := start(ctx, t, client, "new", always(Several))

		// Two renewals are in the same second, and the old leader's clock is an hour slow.
		for _, milliseconds := range []int{1300, 2900, 1100, 300} {
			if err != nil {
				t.Fatal(err)
			}
			synctest.Sleep(time.Duration(milliseconds) * time.Millisecond)
			lease.Spec.RenewTime = new(metav1.NewMicroTime(time.Now().Add(-time.Hour)))
			lease, err = leases.Update(t.Context(), lease, metav1.UpdateOptions{})
		}

		synctest.Sleep(Several.Duration - time.Millisecond)
		if c.terms.Load() > 0 {
			t.Error("the candidate leads before the Lease has expired")
		}
		synctest.Sleep(2 * time.Millisecond)
		if !c.leading.Load() {
			t.Error("the candidate does not lead when the Lease has expired")
		}
		stop()
		<-c.ended
	})
}

func TestChangedPeriodsBeginANewTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var now atomic.Pointer[ElectionPeriods]
		now.Store(&Alone)
		changed := make(chan struct{})
		ctx, stop := context.WithCancel(t.Context())
		c := start(ctx, t, fake.NewClientset(), "first", func() (ElectionPeriods, <-chan struct{}) {
			if p := *now.Load(); p == Alone {
				return p, changed
			}
			return Several, nil
		})
		time.Sleep(time.Second)
		now.Store(&Several)
		close(changed)
		time.Sleep(time.Second)
		if n := c.terms.Load(); n != 2 || !c.leading.Load() {
			t.Errorf("%d terms, leading %v", n, c.leading.Load())
		}
		stop()
		<-c.ended
	})
}

// A server that was paused, or whose API does not respond, must not lead when others may.
func TestLeaderStopsWhenLeaseIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := time.Time{}
		lock := newLeaseLock(&resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: "l"}, Client: fake.NewClientset().CoordinationV1(),
			LockConfig: resourcelock.ResourceLockConfig{Identity: "paused"},
		}, Several, func() { ended = time.Now() })
		record := resourcelock.LeaderElectionRecord{HolderIdentity: "paused"}
		if err := lock.Create(t.Context(), record); err != nil {
			t.Fatal(err)
		}
		lock.RecordEvent("became leader")
		time.Sleep(Several.Duration - time.Millisecond)
		if err := lock.Update(t.Context(), record); err != nil {
			t.Fatal(err)
		}
		renewed := time.Now()
		time.Sleep(2 * Several.Duration)
		synctest.Wait()
		if after := ended.Sub(renewed); after != Several.Duration {
			t.Errorf("the term ended %v after the last renewal", after)
		}

		ended = time.Time{}
		if _, _, err := lock.Get(t.Context()); err != nil || !ended.IsZero() {
			t.Errorf("the own Lease ends the term: %v, %v", ended, err)
		}
		record.HolderIdentity = "other"
		if err := lock.Interface.Update(t.Context(), record); err != nil {
			t.Fatal(err)
		}
		if _, _, err := lock.Get(t.Context()); err != nil || ended.IsZero() {
			t.Errorf("another holder does not end the term: %v", err)
		}
	})
}

// The only server keeps leading while the API does not respond: no other server could take over.
func TestSingleServerToleratesSlowAPI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewClientset()
		var slow atomic.Bool
		client.PrependReactor("*", "leases", func(k8stesting.Action) (bool, runtime.Object, error) {
			return slow.Load(), nil, errors.New("no answer in time")
		})
		ctx, stop := context.WithCancel(t.Context())
		only := start(ctx, t, client, "only", always(Alone))
		time.Sleep(time.Second)
		slow.Store(true)
		time.Sleep(Alone.Deadline / 2)
		slow.Store(false)
		time.Sleep(2 * Alone.Retry)
		if !only.leading.Load() || only.terms.Load() != 1 {
			t.Errorf("leads: %v, in term %d, want the first", only.leading.Load(), only.terms.Load())
		}
		leases := client.CoordinationV1().Leases(metav1.NamespaceSystem)
		lease, err := leases.Get(t.Context(), "l", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got := *lease.Spec.LeaseDurationSeconds; got != int32(Alone.Duration/time.Second) {
			t.Errorf("others wait for %d s, want %v", got, Alone.Duration)
		}
		stop()
		<-only.ended
	})
}

// Each renewal is a disk write on every server. A skipped one must not extend the term, or two servers would lead.
func TestRenewalsAreRareAndOnlyWrittenOnesCount(t *testing.T) {
	for _, failAfter := range []time.Duration{100 * time.Millisecond, 600 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			client := fake.NewClientset()
			var partitioned atomic.Bool
			var writes atomic.Int32
			client.PrependReactor("update", "leases", func(a k8stesting.Action) (bool, runtime.Object, error) {
				writes.Add(1)
				holder := a.(k8stesting.UpdateAction).GetObject().(*coordinationv1.Lease).Spec.HolderIdentity
				return partitioned.Load() && *holder != "second", nil, errors.New("no quorum")
			})
			ctx, stop := context.WithCancel(t.Context())
			first := start(ctx, t, client, "first", always(Several))
			time.Sleep(time.Millisecond)
			second := start(ctx, t, client, "second", always(Several))

			time.Sleep(time.Minute + failAfter)
			if n := writes.Load(); n > 60 || first.terms.Load() != 1 || second.terms.Load() != 0 {
				t.Errorf("%d renewals in a minute; terms: %d and %d", n, first.terms.Load(), second.terms.Load())
			}

			partitioned.Store(true)
			for range 500 {
				time.Sleep(10 * time.Millisecond)
				synctest.Wait()
				if first.leading.Load() && second.leading.Load() {
					t.Error("both lead")
				}
			}
			if !second.leading.Load() {
				t.Error("the second server has not taken over")
			}
			stop()
			<-first.ended
			<-second.ended
		})
	}
}
