package etcd

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// fakeMember has no leader until the test sets one.
type fakeMember struct {
	leader  types.ID
	changed chan struct{}
}

func (f *fakeMember) Leader() types.ID                     { return f.leader }
func (f *fakeMember) LeaderChangedNotify() <-chan struct{} { return f.changed }

func TestWritesWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		member := &fakeMember{changed: make(chan struct{})}
		kv := guardedKV{check: func(ctx context.Context, _ bool) error { return requireLeader(ctx, member) }}
		began := time.Now()
		if _, err := kv.Put(t.Context(), "/a", "1"); !apierrors.IsServiceUnavailable(err) || time.Since(began) != leaderTimeout {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		began = time.Now()
		time.AfterFunc(time.Second, func() { close(member.changed) })
		if err := requireLeader(t.Context(), member); err != nil || time.Since(began) != time.Second {
			t.Errorf("an election ended after 1s; the write resumes after %v: %v", time.Since(began), err)
		}
		member.leader, member.changed = 1, make(chan struct{})
		if err := requireLeader(t.Context(), member); err != nil {
			t.Error(err)
		}
	})
}
