package registry

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/utils/ptr"
)

// The burst overflows both the library's buffers and the backlog.
func TestWatchSurvivesABurst(t *testing.T) {
	b := newBoats(t)
	w := b.watchFrom(b.add("first"))
	var names []string
	for i := range maxBacklog + 200 {
		names = append(names, fmt.Sprint(i))
		b.add(names[i])
	}
	b.expect(w, names...)
}

func eventAt(kind watch.EventType, version string) watch.Event {
	return watch.Event{Type: kind, Object: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{ResourceVersion: version}}}
}

func TestWatchResumesOnlyWhereNoEventIsLost(t *testing.T) {
	added, bookmark := eventAt(watch.Added, "7"), eventAt(watch.Bookmark, "9")
	for name, c := range map[string]struct {
		options storage.ListOptions
		events  []watch.Event // until the first watch is closed
		want    string
	}{
		"from a version":        {storage.ListOptions{ResourceVersion: "5"}, []watch.Event{added}, "7"},
		"before any event":      {storage.ListOptions{ResourceVersion: "5"}, nil, "5"},
		"amid existing objects": {storage.ListOptions{ResourceVersion: "0"}, []watch.Event{added}, ""},
		"amid a watch list":     {storage.ListOptions{ResourceVersion: "5", SendInitialEvents: ptr.To(true)}, []watch.Event{added}, ""},
		"after a watch list":    {storage.ListOptions{SendInitialEvents: ptr.To(true)}, []watch.Event{added, bookmark}, "9"},
		"after an error":        {storage.ListOptions{ResourceVersion: "5"}, []watch.Event{{Type: watch.Error, Object: &metav1.Status{}}}, ""},
	} {
		pending, resumed := slices.Clone(c.events), ""
		opened := 0
		w, err := newBufferedWatch(t.Context(), func(_ context.Context, o storage.ListOptions) (watch.Interface, error) {
			if opened++; opened > 1 && o.SendInitialEvents == nil {
				resumed = o.ResourceVersion
			}
			events := make(chan watch.Event, len(pending))
			for _, event := range pending {
				events <- event
			}
			pending = nil
			close(events)
			return watch.NewProxyWatcher(events), nil
		}, c.options)
		if err != nil {
			t.Fatal(err)
		}
		received := 0
		for range w.ResultChan() {
			received++
		}
		if received != len(c.events) || resumed != c.want || c.want == "" && opened > 1 {
			t.Errorf("%s: %d events from %d watches, resumed from %q, want %q", name, received, opened, resumed, c.want)
		}
	}
}

func TestStalledWatchIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watch.NewFake()
		_, err := newBufferedWatch(t.Context(), func(context.Context, storage.ListOptions) (watch.Interface, error) { return source, nil }, storage.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if time.Sleep(10 * stallTimeout); source.IsStopped() {
			t.Fatal("an idle watch was closed")
		}
		for range resultBuffer + 1 {
			source.Add(&corev1.Pod{})
		}
		if time.Sleep(stallTimeout + time.Second); !source.IsStopped() {
			t.Error("the watch is open, though its client reads nothing")
		}
	})
}
