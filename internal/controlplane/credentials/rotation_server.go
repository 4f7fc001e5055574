package credentials

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/controlplane/pki"
)

// RotationServer performs key rotations on a control plane host. Every such host runs one.
type RotationServer struct {
	RotationHost
	Name   string
	Client kubernetes.Interface
	// Apply loads the current certificates into the API server and rewrites the kubeconfig files.
	Apply func(context.Context) error
	// Servers returns the names of the live servers.
	Servers     func() []string
	Credentials func(context.Context) ([]UserCredential, error)
	Uses        *KeyUses
	Log         *slog.Logger

	mu      sync.Mutex
	applied int64 // etcd revision of the last applied keyring
}

// RotationStatus is the state of a rotation.
type RotationStatus struct {
	Stage    string    `json:"stage"`
	CAHash   string    `json:"caHash"`            // hash of the signing CA
	Switched time.Time `json:"switched,omitzero"` // when the signing CA came into use
	// Holdouts lists the hosts and clients that block the next stage or, if Retired is set, that have lost access.
	Holdouts []Holdout `json:"holdouts,omitempty"`
	Retired  bool      `json:"retired,omitempty"` // this request retired the old keys
}

// Run watches the cluster's keys in etcd and applies each change on this server, until ctx is cancelled.
func (s *RotationServer) Run(ctx context.Context) {
	followPrefix(ctx, s.Etcd, keyringKey, func(ctx context.Context) (again bool) {
		k, _, err := s.sync(ctx)
		if err == nil && k.Stage() == pki.Trusting {
			_, err = s.Handle(ctx, ContinueRotation)
		}
		if err != nil && ctx.Err() == nil {
			s.Log.Warn("Failed to follow the key rotation, will retry", "err", err)
		}
		return err != nil || k.Stage() != pki.Stable
	})
}

// Handle advances the key rotation to its next stage if the request and the cluster allow it.
func (s *RotationServer) Handle(ctx context.Context, r RotationRequest) (RotationStatus, error) {
	for {
		k, revision, err := s.sync(ctx)
		if err != nil {
			return RotationStatus{}, err
		}
		o, err := s.observe(ctx, k)
		if err != nil {
			return RotationStatus{}, err
		}
		advance, holdouts := decideRotation(o, r)
		if !advance {
			return statusOf(k, holdouts), nil
		}
		if k.Stage() == pki.Stable {
			if err := s.settleRecipients(ctx, o); err != nil {
				return RotationStatus{}, err
			}
		}
		next, replaced, err := s.advance(ctx, k, revision)
		if err != nil {
			return RotationStatus{}, err
		}
		if replaced && next.Stage() == pki.Stable {
			status := statusOf(next, holdouts)
			status.Retired = true
			_, _, err := s.sync(ctx)
			return status, err
		}
	}
}

// settleRecipients makes sure that all live servers can receive new keys, and that removed servers cannot.
func (s *RotationServer) settleRecipients(ctx context.Context, o rotationObservation) error {
	for _, name := range o.servers {
		if o.reports[name].Key == nil {
			return fmt.Errorf("the server %s cannot receive new keys yet: wait until it is ready", name)
		}
	}
	for name := range o.reports {
		if name == s.Name || slices.Contains(o.servers, name) {
			continue
		}
		_, err := s.Client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			_, err = s.Etcd.Delete(ctx, reportPrefix+name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func statusOf(k pki.Keyring, holdouts []Holdout) RotationStatus {
	return RotationStatus{
		Stage: k.Stage().String(), CAHash: pki.CertHash(k.Signing.CA.Certificate()), Switched: k.Switched, Holdouts: holdouts,
	}
}

// sync applies the current keyring on this server, and publishes the server's progress in etcd.
func (s *RotationServer) sync(ctx context.Context) (k pki.Keyring, revision int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	revision, err = s.CatchUp(ctx)
	if k = s.Keys.Keyring(); err != nil {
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
	return k, revision, s.report(ctx, k.Epoch)
}

func (s *RotationServer) report(ctx context.Context, epoch uint) error {
	reports, err := rotationStore{s.Etcd}.reports(ctx)
	if err != nil {
		return err
	}
	key, err := renewHostKey(s.KeyFile, epoch, reports[s.Name].Key)
	if err != nil {
		return err
	}
	return rotationStore{s.Etcd}.putReport(ctx, s.Name, rotationReport{Epoch: epoch, Users: s.Uses.recent(time.Now()), Key: key})
}
