package apiserver

import (
	"net/http"
	"slices"

	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/filters"
	"k8s.io/apiserver/pkg/endpoints/request"
	genericserver "k8s.io/apiserver/pkg/server"
	genericfilters "k8s.io/apiserver/pkg/server/filters"
)

// ownWrites is a fast path for writes to built-in resources by in-process components. It skips the filters that are
// no-ops for them: their user is already authenticated, fully authorized and exempt from flow control (docs/adr/0007).
// Admission, validation, managed fields and request metrics still apply, because the handlers implement them.
type ownWrites struct {
	resolver    request.RequestInfoResolver
	longRunning request.LongRunningRequestCheck
	builtIn     func(*request.RequestInfo) bool
	next        http.Handler

	admission admission.Interface // this and objects are used by create
	objects   admission.ObjectInterfaces
}

// newOwnWrites returns nil if auditing is enabled, because the fast path would skip the audit filter.
func (s *Server) newOwnWrites(c *genericserver.Config) *ownWrites {
	if c.AuditBackend != nil {
		return nil
	}
	next := filters.WithWarningRecorder(s.withAggregatedAPIs(s.generic.Handler.Director))
	next = filters.WithRequestReceivedTimestamp(filters.WithLatencyTrackers(next))
	next = filters.WithAuditInit(genericfilters.WithPanicRecovery(next, c.RequestInfoResolver)) // handlers expect an audit context
	return &ownWrites{
		resolver: c.RequestInfoResolver, longRunning: c.LongRunningFunc, builtIn: s.router.Has, next: next, admission: c.AdmissionControl,
		objects: &admission.RuntimeObjectInterfaces{
			ObjectCreater: s.scheme, ObjectTyper: s.scheme, ObjectDefaulter: s.scheme, ObjectConvertor: s.scheme,
			EquivalentResourceMapper: s.generic.EquivalentResourceRegistry,
		},
	}
}

// writeVerbs are the verbs whose handlers enforce their own timeout and respond with a single object.
var writeVerbs = []string{"create", "update", "patch", "delete"}

// handlerFor returns the fast path handler for a user's request, or nil if the request must pass all filters.
func (o *ownWrites) handlerFor(r *http.Request, u user.Info) http.Handler {
	if r.Method == http.MethodGet || !slices.Contains(u.GetGroups(), user.SystemPrivilegedGroup) || r.Header.Get("Impersonate-User") != "" {
		return nil
	}
	info, err := o.resolver.NewRequestInfo(r)
	if err != nil || !slices.Contains(writeVerbs, info.Verb) || !o.builtIn(info) || o.longRunning(r, info) {
		return nil
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.next.ServeHTTP(w, r.WithContext(request.WithUser(request.WithRequestInfo(r.Context(), info), u)))
	})
}

// shortcut implements inprocess.Transport.Shortcut.
func (s *Server) shortcut(r *http.Request, u user.Info) http.Handler {
	if o := s.ownWrites.Load(); o != nil {
		return o.handlerFor(r, u)
	}
	return nil
}
