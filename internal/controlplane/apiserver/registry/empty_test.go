package registry

import (
	"context"
	"testing"
	"time"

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
