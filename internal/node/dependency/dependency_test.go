package dependency

import (
	"context"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
)

// script serves one object, and a watch that ends after one event.
type script struct {
	stored *metav1.PartialObjectMetadata
	event  watch.Event
}

func (s script) Get(_ context.Context, name string, _ metav1.GetOptions) (*metav1.PartialObjectMetadata, error) {
	if s.stored == nil {
		return nil, apierrors.NewNotFound(schema.GroupResource{}, name)
	}
	return s.stored, nil
}

func (s script) Watch(context.Context, metav1.ListOptions) (watch.Interface, error) {
	events := make(chan watch.Event, 1)
	events <- s.event
	close(events)
	return watch.NewProxyWatcher(events), nil
}

func TestOnlyANewVersionIsAChange(t *testing.T) {
	at := func(version string) *metav1.PartialObjectMetadata {
		return &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Name: "a", ResourceVersion: version}}
	}
	for name, c := range map[string]struct {
		script
		want bool
	}{
		"created":                  {script{nil, watch.Event{Type: watch.Added, Object: at("1")}}, true},
		"updated":                  {script{at("1"), watch.Event{Type: watch.Modified, Object: at("2")}}, true},
		"updated before the watch": {script{at("1"), watch.Event{Type: watch.Added, Object: at("2")}}, true},
		"unchanged":                {script{at("1"), watch.Event{Type: watch.Added, Object: at("1")}}, false},
		"deleted":                  {script{at("1"), watch.Event{Type: watch.Deleted, Object: at("2")}}, false},
		"the watch fails":          {script{nil, watch.Event{Type: watch.Error, Object: &metav1.Status{}}}, false},
	} {
		ctx, reads := Track(t.Context())
		_, _ = Get(ctx, c.script, "a")
		if got := reads.AwaitChange(ctx); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
