package apiserver

import (
	"context"
	"net/http"
	"net/url"

	"k8s.io/apiserver/pkg/authorization/authorizer"

	"github.com/proa-project/proa/internal/controlplane/apiserver/observed"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/observation"
)

// Observations connects the server to the pods' records of observed failures. The zero value disables them.
type Observations struct {
	Record  observation.Recorder // receives denied requests
	Servers func() []string      // returns the node names of all servers
}

func (s *Server) withObservations(next http.Handler, authorize authorizer.UnconditionalAuthorizer) http.Handler {
	if s.config.Observations.Servers == nil {
		return next
	}
	h := &observed.Handler{
		Pods: informer.Pods(s.Informers()).Lister(), Nodes: informer.Nodes(s.Informers()).Lister(), Policies: informer.NetworkPolicies(s.Informers()).Lister(),
		Servers: s.config.Observations.Servers, Authorizer: authorize,
		Get: func(ctx context.Context, node string, path *url.URL, limit int64, into any) error {
			return s.kubelet.GetJSON(ctx, node, path, limit, into) // s.kubelet is set after the handler chain is built
		},
	}
	return h.Wrap(next)
}
