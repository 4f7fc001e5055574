package podlife

import v1 "k8s.io/api/core/v1"

// HasClaims reports whether drivers must prepare devices for the pod: those of its ResourceClaims,
// or of the claim that the scheduler has created for its extended resources.
func HasClaims(pod *v1.Pod) bool {
	return len(pod.Spec.ResourceClaims) > 0 || pod.Status.ExtendedResourceClaimStatus != nil
}

// claimsReady reports whether the pod's resource claims are prepared, or the pod has none.
func (d *decision) claimsReady() bool {
	return d.in.Observed.Claims == Present || !HasClaims(d.in.Pod)
}

func (d *decision) prepareClaims() {
	if !d.claimsReady() {
		d.request(Action{ID: "claims", Kind: PrepareClaims, Why: "the pod has resource claims"})
	}
}

// unprepareClaims releases the pod's DRA devices once all of its sandboxes are stopped.
func (d *decision) unprepareClaims() {
	if d.in.Observed.Claims != Absent && d.sandboxesStopped() && !d.inProgress(PrepareClaims, "") {
		d.request(Action{ID: "unprepare-claims", Kind: UnprepareClaims, Why: "no remaining container uses the devices"})
	}
}
