package reconcile

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestABusyNamespaceDoesNotDelayOthers(t *testing.T) {
	loop := New("test", 1, nil)
	defer loop.queue.ShutDown()
	for _, key := range []string{"a/1", "a/2", "a/3", "a/1", "b/1", "node", "b/2"} {
		loop.Add(key)
	}
	var got []string
	for loop.queue.Len() > 0 {
		key, _ := loop.queue.Get()
		got = append(got, key)
	}
	if want := []string{"a/1", "b/1", "node", "a/2", "b/2", "a/3"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAPanicIsRetriedWithBackoffWhileOtherKeysProceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		began := time.Now()
		var calls []string
		loop := New("test", 1, func(_ context.Context, key string) error {
			if calls = append(calls, key); len(calls) == 1 {
				panic("bug")
			}
			if key == "ns/bad" {
				cancel()
			}
			return nil
		})
		loop.Add("ns/bad")
		loop.Add("ns/good")
		if err := loop.Run(ctx); err != nil {
			t.Fatal(err)
		}
		if want := []string{"ns/bad", "ns/good", "ns/bad"}; !slices.Equal(calls, want) || time.Since(began) < minRetryDelay {
			t.Errorf("calls %v within %v", calls, time.Since(began))
		}
	})
}
