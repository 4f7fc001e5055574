package rotation

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/controlplane/credentials/follow"
	"github.com/proa-project/proa/internal/controlplane/credentials/users"
	"github.com/proa-project/proa/internal/controlplane/pki"
)

// Keys reads and replaces the CAs and keys that the local server uses.
type Keys interface {
	Keyring() pki.Keyring
	// Use saves a keyring and issues the server's certificates from it.
	Use(pki.Keyring) error
}

// CatchUp compares the local keyring with the one in etcd, replaces the older of the two, and returns the keyring's etcd
// revision. A server calls it before serving. After a restore, the local keyring may be the newer one.
func CatchUp(ctx context.Context, etcd *clientv3.Client, keys Keys) (revision int64, err error) {
	for {
		local := keys.Keyring()
		shared, revision, err := store{etcd}.keyring(ctx, local.Secret)
		switch {
		case err != nil:
			return 0, err
		case shared.Epoch < local.Epoch:
			if _, err := (store{etcd}).replace(ctx, local, revision); err != nil {
				return 0, err
			}
		case revision == 0 || shared.Epoch == local.Epoch && string(shared.Trust().CAs) == string(local.Trust().CAs):
			return revision, nil
		default:
			return revision, keys.Use(shared)
		}
	}
}

// Server performs key rotations on a control plane host. Every such host runs one.
type Server struct {
	Name   string
	Dir    string // key directory
	Etcd   *clientv3.Client
	Client kubernetes.Interface
	Keys   Keys
	// Apply loads the current certificates into the API server and rewrites the kubeconfig files.
	Apply func(context.Context) error
	// Servers returns the names of the live servers.
	Servers     func() []string
	Credentials func(context.Context) ([]users.Credential, error)
	Uses        *Uses
	Log         *slog.Logger

	mu      sync.Mutex
	applied int64 // etcd revision of the last applied keyring
}

// Status is the state of a rotation.
type Status struct {
	Stage    string    `json:"stage"`
	CAHash   string    `json:"caHash"`            // hash of the signing CA
	Switched time.Time `json:"switched,omitzero"` // when the signing CA came into use
	// Holdouts lists the hosts and clients that block the next stage or, if Retired is set, that have lost access.
	Holdouts []Holdout `json:"holdouts,omitempty"`
	Retired  bool      `json:"retired,omitempty"` // this request retired the old keys
}

// Run watches the cluster's keys in etcd and applies each change on this server, until ctx is cancelled.
func (s *Server) Run(ctx context.Context) {
	follow.Prefix(ctx, s.Etcd, keyringKey, func(ctx context.Context) (again bool) {
		k, _, err := s.sync(ctx)
		if err == nil && k.Stage() == pki.Trusting {
			_, err = s.Handle(ctx, Continue)
		}
		if err != nil && ctx.Err() == nil {
			s.Log.Warn("Failed to follow the key rotation, will retry", "err", err)
		}
		return err != nil || k.Stage() != pki.Stable
	})
}

// Handle advances the key rotation to its next stage if the request and the cluster allow it.
func (s *Server) Handle(ctx context.Context, r Request) (Status, error) {
	for {
		k, revision, err := s.sync(ctx)
		if err != nil {
			return Status{}, err
		}
		o, err := s.observe(ctx, k)
		if err != nil {
			return Status{}, err
		}
		advance, holdouts := decide(o, r)
		if !advance {
			return statusOf(k, holdouts), nil
		}
		if k, err = k.WithEtcd(s.Dir); err != nil {
			return Status{}, err
		}
		next, err := k.Next(time.Now())
		if err != nil {
			return Status{}, err
		}
		replaced, err := store{s.Etcd}.replace(ctx, next, revision)
		if err != nil {
			return Status{}, err
		}
		if replaced && next.Stage() == pki.Stable {
			status := statusOf(next, holdouts)
			status.Retired = true
			_, _, err := s.sync(ctx)
			return status, err
		}
	}
}

func statusOf(k pki.Keyring, holdouts []Holdout) Status {
	return Status{Stage: k.Stage().String(), CAHash: pki.CertHash(k.Signing.CA.Certificate()), Switched: k.Switched, Holdouts: holdouts}
}

// sync applies the current keyring on this server, and publishes the server's progress in etcd.
func (s *Server) sync(ctx context.Context) (k pki.Keyring, revision int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	revision, err = CatchUp(ctx, s.Etcd, s.Keys)
	if k = s.Keys.Keyring(); err != nil || revision == 0 {
		return k, revision, err
	}
	if revision != s.applied {
		s.Uses.watch(k)
		if err := s.Apply(ctx); err != nil {
			return k, revision, fmt.Errorf("apply the keys: %w", err)
		}
		if err := updateSecrets(ctx, s.Client, k); err != nil {
			return k, revision, err
		}
		s.applied = revision
		s.Log.Info("Applied the cluster's keys", "stage", k.Stage(), "epoch", k.Epoch)
	}
	return k, revision, store{s.Etcd}.putReport(ctx, s.Name, report{Epoch: k.Epoch, Users: s.Uses.recent(time.Now())})
}
