package apitest

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/sys/waittest"
)

// AwaitCached waits until the server's informer has seen the write that returned an object. Authorization and admission read
// these informers, so a request that depends on the write could otherwise overtake it.
func (s *Server) AwaitCached(t testing.TB, written *unstructured.Unstructured) {
	t.Helper()
	resource, _ := meta.UnsafeGuessKindToResource(written.GroupVersionKind())
	informer := s.Server.Informers().Informer(resource)
	isRead := informer != nil && informer.HasSynced()
	if !isRead || written.GetResourceVersion() == "" {
		return
	}

	waittest.Eventually(t, time.Minute, "the cache has "+resource.Resource+"/"+written.GetName(), func() bool {
		order, err := resourceversion.CompareResourceVersion(informer.GetIndexer().LastStoreSyncResourceVersion(), written.GetResourceVersion())
		return err == nil && order >= 0
	})
}

// OrderedClient returns a client like Client whose writes return after AwaitCached. A component that reads the server's
// informers then finds each object when it sees the next, even if they are of different kinds.
func (s *Server) OrderedClient(t testing.TB) kubernetes.Interface {
	t.Helper()
	config := s.LoopbackConfig()
	config.ContentConfig = rest.ContentConfig{ContentType: runtime.ContentTypeJSON}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return orderedWrites{s, t, next} })
	return must(kubernetes.NewForConfig(config))(t)
}

type orderedWrites struct {
	server *Server
	t      testing.TB
	next   http.RoundTripper
}

func (o orderedWrites) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := o.next.RoundTrip(request)
	if err != nil || request.Method == http.MethodGet {
		return response, err
	}
	body, err := io.ReadAll(response.Body)
	written := &unstructured.Unstructured{} // a Status after a failure
	if err := errors.Join(err, response.Body.Close(), written.UnmarshalJSON(body)); err != nil {
		return nil, err
	}
	o.server.AwaitCached(o.t, written)
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}
