package routing

import (
	"net/http"
	"strings"

	"github.com/emicklei/go-restful/v3"
	"k8s.io/utils/lru"
)

// selector selects routes as restful.CurlyRouter does, and remembers what it has selected. That one compares the path of each
// request with every route.
type selector struct {
	services []*restful.WebService
	words    map[string]bool // parts of paths that are not parameters, as "pods"
	selected *lru.Cache      // from the key of a request to its selectedRoute
}

// maxSelected bounds what clients can add with different headers.
const maxSelected = 128

type selectedRoute struct {
	service *restful.WebService
	route   *restful.Route
}

func newSelector(services []*restful.WebService) *selector {
	return &selector{services: services, words: words(services), selected: lru.New(maxSelected)}
}

func (s *selector) selectRoute(request *http.Request) (*restful.WebService, *restful.Route, error) {
	key := s.key(request)
	if known, ok := s.selected.Get(key); ok {
		known := known.(selectedRoute)
		return known.service, known.route, nil
	}
	service, route, err := restful.CurlyRouter{}.SelectRoute(s.services, request)
	if err == nil {
		s.selected.Add(key, selectedRoute{service, route})
	}
	return service, route, err
}

func words(services []*restful.WebService) map[string]bool {
	found := map[string]bool{}
	for _, s := range services {
		for _, route := range s.Routes() {
			for part := range strings.SplitSeq(route.Path, "/") {
				found[part] = true
			}
		}
	}
	return found
}

// key returns all by which a route is selected: method, media types, and the path without the values of its parameters. No route
// has conditions, or patterns for parameters.
func (s *selector) key(r *http.Request) string {
	var b strings.Builder
	b.Grow(256)
	for part := range strings.SplitSeq(r.URL.Path, "/") {
		if !s.words[part] {
			part = "*"
		}
		b.WriteString(part)
		b.WriteByte('/')
	}
	for _, part := range []string{r.Method, r.Header.Get(restful.HEADER_ContentType), r.Header.Get(restful.HEADER_Accept)} {
		b.WriteByte('\n')
		b.WriteString(part)
	}
	return b.String()
}
