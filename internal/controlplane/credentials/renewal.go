package credentials

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/proa-project/proa/internal/controlplane/pki"
)

const (
	// renewalAge is the age at which certificates are renewed.
	renewalAge = pki.CertValidity / 2
	// renewalInterval is how often the certificates' age is checked. It is short so that certificates are reissued soon
	// after a clock jump, which may be years.
	renewalInterval = time.Minute
)

// Renewal keeps the certificates of a running server valid.
type Renewal struct {
	Credentials *Set
	Server      string // URL for the admin kubeconfig
	Kubeconfig  string // path of the admin kubeconfig
	// Renewed is called after the admin kubeconfig is rewritten.
	Renewed func(ctx context.Context) error
	// Serve passes new certificates to the API server.
	Serve func(context.Context, *Issued) error
	Log   *slog.Logger

	mu sync.Mutex // serializes Apply
}

// Run renews the control plane's certificates and the kubeconfig files long before they expire, until ctx is cancelled.
func (r *Renewal) Run(ctx context.Context) error {
	ticks := time.NewTicker(renewalInterval)
	defer ticks.Stop()
	var err error
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}
		// Round(0) strips the monotonic reading, so that the age includes time spent suspended.
		if age := time.Now().Round(0).Sub(r.Credentials.Current().at.Round(0)); err == nil && -pki.ClockSkew < age && age < renewalAge {
			continue
		}
		if err = r.Credentials.reissue(); err == nil {
			err = r.Apply(ctx)
		}
		if err == nil {
			r.Log.Info("Renewed certificates")
		} else if ctx.Err() == nil {
			r.Log.Error("Failed to renew certificates, will retry", "err", err)
		}
	}
}

// Apply passes the current certificates to the API server, and rewrites the kubeconfig files.
func (r *Renewal) Apply(ctx context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.Serve(ctx, r.Credentials.Current()); err != nil {
		return err
	}
	r.Credentials.notify()
	if err := r.Credentials.WriteKubeconfig(r.Server, r.Kubeconfig); err != nil {
		return err
	}
	// Only log the error: a user's invalid kubeconfig file must not fail the renewal.
	if err := r.Renewed(ctx); err != nil {
		r.Log.Warn("A kubeconfig file still has the old certificate", "err", err)
	}
	return nil
}

// Expires returns when the serving certificates expire.
func (c *Set) Expires() time.Time { return c.Current().at.Add(pki.CertValidity) }
