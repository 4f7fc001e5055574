package registry

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/runtime/images"
)

type emptyStore struct{ images.Manager }

func (emptyStore) List(context.Context) ([]images.Image, error) { return nil, nil }

func TestOnlyUnusedOlderBuildsOfTiltExpire(t *testing.T) {
	const unused, used, newest = "tilt-000000000000000a", "tilt-000000000000000b", "tilt-000000000000000c"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		containers := []v1.Container{{Image: "localhost:5000/app:" + used}, {Image: "localhost:5001/app:" + unused}, {Image: "localhost:5000/app:absent"}}
		_ = json.NewEncoder(w).Encode(v1.PodList{Items: []v1.Pod{{Spec: v1.PodSpec{Containers: containers}}}})
	}))
	defer server.Close()
	r, err := Open(Config{
		Layout: layout.Layout{Data: t.TempDir()}, Client: kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL}),
		Store: func(string) images.Manager { return emptyStore{} },
	})
	if err == nil {
		err = writeNumber(r.config.Layout, portFile, 5000)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, tag := range []string{"1", "tilt-mine", unused, used, newest} {
		if _, err := r.storage.PutManifest("app", tag, ocispec.MediaTypeImageIndex, fmt.Appendf(nil, `{"schemaVersion":2,"annotations":{"a":%q}}`, tag)); err != nil {
			t.Fatal(err)
		}
	}
	keep, err := r.digestsInUse(t.Context())
	if err == nil {
		err = r.storage.Collect(time.Now(), keep)
	}
	if tags, _ := r.storage.Tags("app"); err != nil || !slices.Equal(tags, []string{"1", used, newest, "tilt-mine"}) {
		t.Errorf("the tags are %v: %v", tags, err)
	}
}
