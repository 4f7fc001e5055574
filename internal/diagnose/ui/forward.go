package ui

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"regexp"

	"k8s.io/client-go/rest"
)

// forwarded are the paths of the API that the page uses: resources, objects and logs. What
// other subresources answer, such as the pods behind `proxy`, must not come from the origin
// of the page.
var forwarded = regexp.MustCompile(`^/(api/v1|apis/[a-z0-9.-]+/[a-z0-9]+)(/namespaces/[a-z0-9-]+)?/[a-z0-9]+(/[A-Za-z0-9.:_-]+)?$|^/api/v1/namespaces/[a-z0-9-]+/pods/[a-z0-9.-]+/log$`)

// forwardedHeaders are the headers that the API server gets from the browser. It must not
// get the cookie, nor any that speak of the user.
var forwardedHeaders = []string{"Accept", "Content-Type"}

// newForwarder returns a handler that passes requests on to the API server as the user of
// the configuration.
func newForwarder(api *rest.Config) (http.Handler, error) {
	transport, err := rest.TransportFor(api)
	if err != nil {
		return nil, err
	}
	target, _, err := rest.DefaultServerUrlFor(api)
	if err != nil {
		return nil, err
	}
	proxy := &httputil.ReverseProxy{
		Transport:     transport,
		FlushInterval: -1,                         // logs follow
		ErrorLog:      log.New(io.Discard, "", 0), // a browser that leaves a stream is no error,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Header = http.Header{}
			for _, name := range forwardedHeaders {
				if value := r.In.Header.Get(name); value != "" {
					r.Out.Header.Set(name, value)
				}
			}
		},
		ModifyResponse: func(r *http.Response) error {
			contentType := r.Header.Get("Content-Type")
			r.Header = http.Header{}
			r.Header.Set("Content-Type", contentType)
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			writeError(w, fmt.Errorf("the API server does not answer: %w", err))
		},
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawPath != "" || !forwarded.MatchString(r.URL.Path) {
			http.Error(w, "the page does not use this path of the API", http.StatusNotFound)
			return
		}
		// Nobody looks at an answer of the API as a page.
		w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; sandbox")
		proxy.ServeHTTP(w, r)
	}), nil
}
