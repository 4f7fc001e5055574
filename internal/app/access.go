package app

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/app/adapter"
	"github.com/proa-project/proa/internal/cluster/access/userconfig"
	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/apiserver/auth"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/controlplane/pki"
)

// openAccess loads the cluster's current keys and the revoked user credentials from etcd before the API is served, and
// returns the API server's keys.
func (s *system) openAccess(ctx context.Context) (apiserver.Keys, error) {
	etcd, creds := s.controlPlane.etcd.get().Client(), s.controlPlane.credentials.get()
	if _, err := s.keyHost().CatchUp(ctx); err != nil {
		return apiserver.Keys{}, fmt.Errorf("load the cluster's keys: %w", err)
	}
	registry := &credentials.UserRegistry{Etcd: etcd, File: credentials.UsersFile{Layout: s.layout}, Log: s.log}
	if err := registry.Sync(ctx); err != nil { // only warn, so that the server can start on a full disk
		s.log.Warn("Failed to synchronize users' credentials, will retry", "err", err)
	}
	s.controlPlane.users.set(registry)
	return adapter.APIKeys(creds.Current())
}

// maintainAccess follows key rotations, renews certificates and synchronizes credentials, once the API is bootstrapped.
func (s *system) maintainAccess(ctx context.Context, components *errgroup.Group) error {
	api, creds, registry := s.controlPlane.api.get(), s.controlPlane.credentials.get(), s.controlPlane.users.get()
	client, err := kubernetes.NewForConfig(api.LoopbackConfig())
	if err != nil {
		return err
	}
	api.Handle(pki.TrustPath, creds)
	api.Handle(auth.RecipientsPath, http.HandlerFunc(s.serveRecipients))
	renewUsers := func(ctx context.Context, all bool) error {
		return userconfig.Renew(ctx, userconfig.TargetOf(s.config), all)
	}
	renewal := &credentials.Renewal{
		Credentials: creds,
		Server:      s.cluster.URL(),
		Kubeconfig:  s.layout.Kubeconfig(),
		RenewUsers:  renewUsers,
		Log:         s.log,
	}
	renewal.Serve = func(ctx context.Context, issued *credentials.Issued) error {
		keys, err := adapter.APIKeys(issued)
		if err := errors.Join(err, membership.RenewPeerKeys(s.layout, s.cluster)); err != nil {
			return err
		}
		return api.SetKeys(ctx, keys)
	}
	rotator := &credentials.RotationServer{
		Name: s.cluster.Node, RotationHost: s.keyHost(), Client: client, Apply: renewal.Apply,
		Servers: s.controlPlane.servers.get().Names, Credentials: registry.List, Uses: &s.controlPlane.oldKeyUses, Log: s.log,
	}
	components.Go(func() error {
		if s.await(ctx, api.Bootstrapped()) != nil {
			return nil //nolint:nilerr // the server is stopping
		}
		s.controlPlane.rotation.set(rotator)
		components.Go(func() error { registry.Run(ctx); return nil })
		components.Go(func() error { rotator.Run(ctx); return nil })
		return renewal.Run(ctx)
	})
	return nil
}

func (s *system) syncCredentials(ctx context.Context) error {
	registry := s.controlPlane.users.get()
	if registry == nil {
		return errStarting
	}
	if err := registry.Sync(ctx); err != nil {
		return err
	}
	return registry.Prune(ctx)
}

func (s *system) revokeNode(ctx context.Context, name string) error {
	if _, err := (credentials.UsersFile{Layout: s.layout}).Revoke(credentials.NodeUserPrefix + name); err != nil {
		return err
	}
	return s.syncCredentials(ctx)
}

func (s *system) rotateKeys(ctx context.Context, request string) (any, error) {
	if s.role == RoleAgent {
		return nil, errors.New("this host is an agent: run this command on a server")
	}
	rotator := s.controlPlane.rotation.get()
	if rotator == nil {
		return nil, errStarting
	}
	return rotator.Handle(ctx, credentials.RotationRequest(request))
}

func (s *system) keyHost() credentials.RotationHost {
	return credentials.RotationHost{
		Dir: s.layout.PKI(), KeyFile: s.layout.HostKey(), Etcd: s.controlPlane.etcd.get().Client(), Keys: s.controlPlane.credentials.get(),
	}
}
