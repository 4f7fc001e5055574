package credentials

import (
	"context"
	"log/slog"
	"time"

	"github.com/proa-project/proa/internal/controlplane/pki"
)

const (
	// renewalAge is the age at which certificates are renewed.
	renewalAge = pki.CertValidity / 2
	// renewalInterval is how often their age is checked. A clock correction may make
	// them years older.
	renewalInterval = time.Minute
)

// Run renews the control plane's certificates and the administrator's
// kubeconfig long before they expire, until ctx is cancelled.
func (r Renewal) Run(ctx context.Context) error {
	ticks := time.NewTicker(renewalInterval)
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}
		if age := r.Credentials.age(time.Now()); -pki.ClockSkew < age && age < renewalAge {
			continue
		}
		if err := r.renew(ctx); err != nil && ctx.Err() == nil {
			r.Log.Error("Failed to renew certificates, will retry", "err", err)
		}
	}
}

// age returns the age of the serving certificates. The time during which the host was
// suspended counts.
func (c *Set) age(now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return now.Round(0).Sub(c.issued.Round(0))
}

func (r Renewal) renew(ctx context.Context) error {
	if err := r.Credentials.WriteKubeconfig(r.Server, r.Kubeconfig); err != nil {
		return err
	}
	if err := r.Renewed(ctx); err != nil { // the files belong to users and may be invalid
		r.Log.Warn("A kubeconfig file still has the old certificate", "err", err)
	}
	if err := r.Credentials.issueServing(); err != nil {
		return err
	}
	cert, key, err := r.Credentials.ServingPEM()
	if err != nil {
		return err
	}
	r.Log.Info("Renewed certificates")
	return r.SetServingCert(cert, key)
}

// Renewal keeps the certificates of a running server valid.
type Renewal struct {
	Credentials *Set
	Server      string // URL for the admin kubeconfig
	Kubeconfig  string // path of the admin kubeconfig
	// Renewed is called after the admin kubeconfig is rewritten.
	Renewed func(ctx context.Context) error
	// SetServingCert passes the new certificate to the API server.
	SetServingCert func(cert, key []byte) error
	Log            *slog.Logger
}

// Expires returns when the serving certificates expire.
func (c *Set) Expires() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.issued.Add(pki.CertValidity)
}
