package informer

import (
	"errors"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"
)

func TestSelectedPods(t *testing.T) {
	shared := cache.NewSharedIndexInformer(nil, &v1.Pod{}, 0, cache.Indexers{})
	find, err := SelectedPods(shared)
	for _, meta := range []metav1.ObjectMeta{
		{Namespace: "here", Name: "bare"},
		{Namespace: "here", Name: "canary", Labels: labels.Set{"app": "web", "track": "new"}},
		{Namespace: "here", Name: "db", Labels: labels.Set{"app": "web"}},
		{Namespace: "here", Name: "db", Labels: labels.Set{"app": "db"}}, // replaces the one before
		{Namespace: "here", Name: "web", Labels: labels.Set{"app": "web"}},
		{Namespace: "elsewhere", Name: "other", Labels: labels.Set{"app": "web"}},
	} {
		err = errors.Join(err, shared.GetStore().Add(&v1.Pod{ObjectMeta: meta}))
	}
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"": "bare canary db web", "app=web": "canary web", "app=web,!track": "web", "app in (db,web)": "canary db web", "app!=web": "bare db", "app=": "",
	} {
		selector, err := labels.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, p := range find("here", selector) {
			names = append(names, p.Name)
		}
		if slices.Sort(names); strings.Join(names, " ") != want {
			t.Errorf("%q selects %v, want %s", text, names, want)
		}
	}
	if got := find("here", labels.Nothing()); len(got) > 0 {
		t.Errorf("a selector of nothing selects %d pods", len(got))
	}
}
