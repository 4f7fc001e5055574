package enroll

import (
	"context"
	"log/slog"
	"net/http"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
)

// A stray is a first server whose data directory was rolled back to before it had peers. It knows of no other server,
// so it would run as a second cluster with the same keys. The other servers fence it through its API.

// FencePath is the API path at which a stray server is fenced.
const FencePath = "/proa/fence"

// FenceHandler halts the embedded etcd and marks its state as outdated, if it has never had peers. It also calls
// openToPeers, because only a data directory with a peer port can rejoin.
func FenceHandler(store *etcd.Store, openToPeers func() (port int, err error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, ok := request.UserFrom(r.Context())
		switch {
		case r.Method != http.MethodPost:
			http.Error(w, "only POST is allowed", http.StatusMethodNotAllowed)
		case !ok || !slices.Contains(caller.GetGroups(), user.SystemPrivilegedGroup):
			http.Error(w, "only a server can fence another", http.StatusForbidden)
		case store.PeerPort() != 0 && !store.Solitary():
			http.Error(w, "this server has peers", http.StatusConflict)
		default:
			if err := fence(store, openToPeers); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		}
	})
}

// fence halts the store, even if it returns an error. It marks the state as outdated first, so that the server stays
// fenced if it crashes before the peer port is saved. In that case, etcdmember.Open saves a port at the next start.
func fence(store *etcd.Store, openToPeers func() (port int, err error)) error {
	const reason = "it was rolled back to a copy from before the other servers joined"
	defer store.Halt(reason)
	if err := store.MarkOutdated(reason); err != nil {
		return err
	}
	_, err := openToPeers()
	return err
}

// fenceStrays fences the servers of this incarnation that have never had peers. It does not require a quorum: with two
// servers, the rollback of one leaves the other without a quorum, but with the only copy of the later writes.
func fenceStrays(ctx context.Context, l layout.Layout, seen []join.Sighting) {
	own, err := etcd.Incarnation(l.Etcd())
	// Without the IsSolitary check, a copy of a single server would fence its original.
	if err != nil || !etcd.HasState(l.Etcd()) || etcd.IsSolitary(l.Etcd()) || config.PeekCluster(l).EtcdPort == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	for _, s := range seen {
		if !s.Ready || s.PeerPort != 0 && !s.Solitary || s.Incarnation != own {
			continue
		}
		api, err := adminAt(l, "https://"+s.Addr)
		if err == nil {
			err = api.CoreV1().RESTClient().Post().AbsPath(FencePath).Do(ctx).Error()
		}
		switch {
		case err == nil:
			slog.Warn("Fenced a server that was running as a separate cluster", "server", s.Addr)
		case !apierrors.IsNotFound(err): // older releases report no peer port either, and respond with 404
			slog.Warn("Failed to fence a server that may be running as a separate cluster, will retry", "server", s.Addr, "err", err)
		}
	}
}
