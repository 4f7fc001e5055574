package ui

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
)

// resources lists the resources shown on the page, with their API group paths.
var resources = []struct{ name, group string }{
	{"nodes", "/api/v1"},
	{"pods", "/api/v1"},
	{"services", "/api/v1"},
	{"persistentvolumeclaims", "/api/v1"},
	{"ingresses", "/apis/networking.k8s.io/v1"},
	{"deployments", "/apis/apps/v1"},
	{"statefulsets", "/apis/apps/v1"},
	{"daemonsets", "/apis/apps/v1"},
	{"replicasets", "/apis/apps/v1"},
	{"jobs", "/apis/batch/v1"},
	{"cronjobs", "/apis/batch/v1"},
}

// batchPause is the time during which changes are collected before they are sent.
const batchPause = 100 * time.Millisecond

// keepalive is the maximum interval between writes to the update stream, which lets the page detect a lost connection.
const keepalive = 15 * time.Second

// feed serves all resources as one stream of lines, each a JSON array of [change]. It is one
// stream because browsers open no more than six connections to a host.
type feed struct {
	client    rest.Interface
	namespace string
}

// ServeHTTP implements [http.Handler].
func (f *feed) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	changes := make(chan change)
	send := func(c change) {
		select {
		case changes <- c:
		case <-ctx.Done():
		}
	}
	for _, kind := range resources {
		running.Go(func() {
			path := f.path(ctx, kind.group, kind.name)
			(&follower{client: f.client, resource: kind.name, path: path, send: send}).follow(ctx)
		})
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	writeBatches(ctx, w, changes)
}

// path returns the API path for listing a resource: across all namespaces, or in the user's namespace if the user may
// not list all namespaces.
func (f *feed) path(ctx context.Context, group, resource string) string {
	all := group + "/" + resource
	err := f.client.Get().AbsPath(all).SetHeader("Accept", asTable).Param("limit", "1").Do(ctx).Error()
	if apierrors.IsForbidden(err) && resource != "nodes" && f.namespace != "" {
		return strings.Join([]string{group, "namespaces", f.namespace, resource}, "/")
	}
	return all
}

// writeBatches writes changes as lines until ctx is canceled or the browser disconnects.
func writeBatches(ctx context.Context, w http.ResponseWriter, changes <-chan change) {
	encoder, flusher := json.NewEncoder(w), http.NewResponseController(w)
	idle := time.NewTicker(keepalive)
	defer idle.Stop()
	batch := []change{}
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-changes:
			if batch = append(batch, c); due == nil {
				due = time.After(batchPause)
			}
			continue
		case <-due:
		case <-idle.C:
		}
		if encoder.Encode(batch) != nil || flusher.Flush() != nil {
			return
		}
		batch, due = batch[:0], nil
	}
}
