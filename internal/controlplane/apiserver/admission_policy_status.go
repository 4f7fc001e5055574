package apiserver

import (
	"context"
	"time"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apiserver/pkg/admission/plugin/policy/validating"
	"k8s.io/apiserver/pkg/cel/openapi/resolver"
)

const validatingPolicies = "validatingadmissionpolicies.admissionregistration.k8s.io"

// maintainPolicyStatus type-checks the CEL expressions of ValidatingAdmissionPolicies and writes the warnings to each
// policy's status, until ctx is canceled.
func (s *Server) maintainPolicyStatus(ctx context.Context) {
	changed := make(chan struct{}, 1)
	defer s.signalChanges(ctx, changed, validatingPolicies)()
	// The resolver reads the OpenAPI documents of this server, which include custom resources.
	checker := &validating.TypeChecker{SchemaResolver: &resolver.ClientDiscoveryResolver{Discovery: s.client.Discovery()}, RestMapper: s.mapper}
	for {
		var retry <-chan time.Time
		if err := s.checkPolicies(ctx, checker); err != nil && ctx.Err() == nil {
			s.log.Warn("The status of a ValidatingAdmissionPolicy could not be updated", "err", err)
			retry = time.After(retryDelay)
		}
		select {
		case <-ctx.Done():
			return
		case <-retry:
		case <-changed:
		}
	}
}

func (s *Server) checkPolicies(ctx context.Context, checker *validating.TypeChecker) error {
	policies, err := list[*admissionregistrationv1.ValidatingAdmissionPolicy](ctx, s, validatingPolicies, "")
	if err != nil {
		return err
	}
	for _, p := range policies {
		if p.Generation <= p.Status.ObservedGeneration {
			continue
		}
		warnings := checker.Check(p)
		status := s.stores[validatingPolicies].Subresource("status").Standard()
		err := updateExisting(ctx, storeClient{s}, validatingPolicies, status, "", p.Name, func(have *admissionregistrationv1.ValidatingAdmissionPolicy) bool {
			have.Status.ObservedGeneration = p.Generation
			have.Status.TypeChecking = &admissionregistrationv1.TypeChecking{ExpressionWarnings: warnings}
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}
