package app

import (
	"context"
	"time"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/controlplane/pki"
)

const (
	// renewalAge is the age at which certificates are renewed.
	renewalAge = pki.CertValidity / 2
	// renewalInterval is how often their age is checked. A clock that is put right may make
	// them years older.
	renewalInterval = time.Minute
)

// renewCertificates renews the control plane's certificates and the administrator's
// kubeconfig long before they expire, until ctx ends.
func (s *server) renewCertificates(ctx context.Context) error {
	ticks := time.NewTicker(renewalInterval)
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}
		if age := s.credentials.age(time.Now()); -pki.ClockSkew < age && age < renewalAge {
			continue
		}
		if err := s.renew(ctx); err != nil && ctx.Err() == nil {
			s.log.Error("Certificates can't be renewed; it is tried again", "err", err)
		}
	}
}

// age returns the age of the serving certificates. The time during which the machine was
// suspended counts.
func (c *credentials) age(now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return now.Round(0).Sub(c.issued.Round(0))
}

func (s *server) renew(ctx context.Context) error {
	if err := s.credentials.writeKubeconfig(s.cluster.url(), s.layout.Kubeconfig()); err != nil {
		return err
	}
	if err := s.config.Renewed(ctx); err != nil { // the files are users', who may have broken them
		s.log.Warn("A kubeconfig file has the old certificate", "err", err)
	}
	if err := s.credentials.issueServing(); err != nil {
		return err
	}
	cert, key, err := s.credentials.servingPEM()
	if err != nil {
		return err
	}
	s.log.Info("Certificates are renewed")
	return s.api.SetServingCert(cert, key)
}

// expiry returns when the certificates expire that this node uses.
func (s *server) expiry() control.Expiry {
	switch {
	case s.member != nil:
		return control.Expiry{Authority: s.member.CA().NotAfter, Certificate: s.member.Expires()}
	case s.api != nil:
		s.credentials.mu.Lock()
		defer s.credentials.mu.Unlock()
		return control.Expiry{Authority: s.credentials.authority.Certificate().NotAfter, Certificate: s.credentials.issued.Add(pki.CertValidity)}
	}
	return control.Expiry{}
}
