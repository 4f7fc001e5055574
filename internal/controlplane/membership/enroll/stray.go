package enroll

import (
	"context"
	"net/http"
	"slices"

	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
)

// A stray is a first server whose data directory was rolled back to before it had peers. It knows of no other server and
// has no peer port, so it would run as a second cluster with the same keys. The other servers fence it through its API.

// FencePath is the API path at which a stray server is fenced.
const FencePath = "/proa/fence"

// FenceHandler halts the embedded etcd and marks its state as outdated, if it has never had peers. It first calls
// openToPeers, after which the data directory can rejoin like any other server's.
func FenceHandler(store *etcd.Store, openToPeers func() (port int, err error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, ok := request.UserFrom(r.Context())
		switch {
		case r.Method != http.MethodPost:
			http.Error(w, "only POST is allowed", http.StatusMethodNotAllowed)
		case !ok || !slices.Contains(caller.GetGroups(), user.SystemPrivilegedGroup):
			http.Error(w, "only a server can fence another", http.StatusForbidden)
		case store.PeerPort() != 0:
			http.Error(w, "this server has peers", http.StatusConflict)
		default:
			if _, err := openToPeers(); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			store.Halt("it was rolled back to a copy from before the other servers joined")
		}
	})
}

// fenceStrays fences the servers of this incarnation that have no peer port.
func fenceStrays(ctx context.Context, l layout.Layout, seen []join.Sighting) {
	own, err := etcd.Incarnation(l.Etcd())
	if err != nil || !etcd.HasState(l.Etcd()) || config.PeekCluster(l).EtcdPort == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	for _, s := range seen {
		if !s.Ready || s.PeerPort != 0 || s.Incarnation != own {
			continue
		}
		if api, err := adminAt(l, "https://"+s.Addr); err == nil {
			// The next survey retries. Older releases report no peer port either, and respond with 404.
			api.CoreV1().RESTClient().Post().AbsPath(FencePath).Do(ctx)
		}
	}
}
