package certificates

import (
	"testing"

	certificatesv1 "k8s.io/api/certificates/v1"
)

func TestRequestNeedsProofOfKey(t *testing.T) {
	errs := checkPodCertificateRequest(&certificatesv1.PodCertificateRequest{Spec: certificatesv1.PodCertificateRequestSpec{MaxExpirationSeconds: new(int32(3600))}})
	const want = "spec: Invalid value: exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set"
	if got := errs[len(errs)-1].Error(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
