package registry

import (
	"context"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/proa-project/proa/internal/kube/etcdrecord"
)

func TestWhileEmptyReturnsAtTheFirstKey(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	b := newBackend(t)
	put := func(key string) {
		if _, err := b.client.Put(ctx, etcdrecord.APIPrefix+key, ""); err != nil {
			t.Fatal(err)
		}
	}

	// The key arrives between the read and the watch.
	put("/boatyards/a")
	wasEmpty := false
	b.WhileEmpty(ctx, "/boats", func() { wasEmpty = true; put("/boats/port/a") })
	if !wasEmpty || ctx.Err() != nil {
		t.Errorf("confirmed as empty: %t, want true; %v", wasEmpty, ctx.Err())
	}
	b.WhileEmpty(ctx, "/boats", func() { t.Fatal("a directory with a key is confirmed as empty") })

	brief, stop := context.WithTimeout(ctx, 200*time.Millisecond)
	defer stop()
	if b.WhileEmpty(brief, "/rafts", func() { put("/raftsmen/a") }); brief.Err() == nil {
		t.Error("WhileEmpty has returned although the directory is empty")
	}
}

// leaderless is an etcd member without a leader. It ends the watches that require one, and sends the others nothing.
type leaderless struct{ clientv3.Watcher }

func (leaderless) Watch(ctx context.Context, _ string, _ ...clientv3.OpOption) clientv3.WatchChan {
	events := make(chan clientv3.WatchResponse)
	if header, _ := metadata.FromOutgoingContext(ctx); len(header.Get(rpctypes.MetadataRequireLeaderKey)) > 0 {
		close(events)
	} else {
		context.AfterFunc(ctx, func() { close(events) })
	}
	return events
}

func TestWhileEmptyReturnsIfItsMemberHasNoLeader(t *testing.T) {
	client := clientv3.NewCtxClient(t.Context())
	client.KV = newBackend(t).client.KV
	client.Watcher = leaderless{}
	b := &Backend{client: client}

	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	wasEmpty := false
	if b.WhileEmpty(ctx, "/canoes", func() { wasEmpty = true }); !wasEmpty || ctx.Err() != nil {
		t.Errorf("confirmed as empty: %t, want true; %v", wasEmpty, ctx.Err())
	}
}
