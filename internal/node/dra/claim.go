package dra

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/dynamic-resource-allocation/resourceclaim"
)

// claim is a ResourceClaim that pods of this node use.
type claim struct {
	Namespace string      `json:"namespace"`
	Name      string      `json:"name"`
	UID       types.UID   `json:"uid"`
	Pods      []types.UID `json:"pods"`
	// Allocated lists the devices that the scheduler has allocated, as driver/pool/device.
	Allocated []string `json:"allocated"`
	// Drivers has the claim's devices by driver. They are known once they are prepared.
	Drivers  map[string][]device `json:"drivers"`
	Prepared bool                `json:"prepared,omitempty"` // all drivers have prepared the claim

	releasing bool // no pod may begin to use it: its devices are being unprepared
}

// device is a prepared device.
type device struct {
	Requests []string `json:"requests,omitempty"` // the claim's requests that it serves; empty means all
	Pool     string   `json:"pool"`
	Name     string   `json:"name"`
	ShareID  *string  `json:"shareID,omitempty"`
	CDI      []string `json:"cdi,omitempty"` // names of CDI devices
}

func (c *claim) key() string { return c.Namespace + "/" + c.Name }

// podClaim refers to a claim of a pod.
type podClaim struct {
	name      string
	generated bool // generated for the pod, which must own it
}

// claimsOf returns the claims of a pod, including the one that the scheduler has created for extended resources. Those
// that the pod turned out not to need are left out.
func claimsOf(pod *v1.Pod) ([]podClaim, error) {
	var out []podClaim
	for i := range pod.Spec.ResourceClaims {
		name, generated, err := resourceclaim.Name(pod, &pod.Spec.ResourceClaims[i])
		if err != nil {
			return nil, err
		}
		if name != nil {
			out = append(out, podClaim{*name, generated})
		}
	}
	if extended := pod.Status.ExtendedResourceClaimStatus; extended != nil {
		out = append(out, podClaim{name: extended.ResourceClaimName})
	}
	return out, nil
}

// newClaim returns a claim that is not prepared yet. It fails if the pod may not use the claim.
func newClaim(pod *v1.Pod, ref podClaim, c *resourceapi.ResourceClaim) (*claim, error) {
	if ref.generated {
		if err := resourceclaim.IsForPod(pod, c, false); err != nil {
			return nil, err
		}
	}
	if !resourceclaim.IsReservedForPod(pod, c, false) {
		return nil, fmt.Errorf("pod %s (%s) is not allowed to use ResourceClaim %s (%s)", pod.Name, pod.UID, c.Name, c.UID)
	}
	if c.Status.Allocation == nil {
		return nil, fmt.Errorf("ResourceClaim %s: not allocated", c.Name)
	}
	out := &claim{Namespace: c.Namespace, Name: c.Name, UID: c.UID, Drivers: map[string][]device{}}
	for _, r := range c.Status.Allocation.Devices.Results {
		out.Drivers[r.Driver] = nil
		out.Allocated = append(out.Allocated, r.Driver+"/"+r.Pool+"/"+r.Device)
	}
	return out, nil
}

// conflict returns why a pod can't use its claim while c, which has the same name, is still prepared. This happens if
// the pod that c was prepared for was force-deleted and has not terminated yet.
func (c *claim) conflict(now *claim) error {
	switch {
	case c.UID != now.UID:
		return fmt.Errorf("old ResourceClaim with same name %s and different UID %s still exists until its pod has terminated", c.Name, c.UID)
	case c.releasing:
		return fmt.Errorf("ResourceClaim %s is being unprepared", c.Name)
	case !slices.Equal(c.Allocated, now.Allocated):
		return fmt.Errorf("ResourceClaim %s is still prepared with other devices until its last pod has terminated", c.Name)
	}
	return nil
}

// use is a claim, or a single request of it, that a container uses.
type use struct {
	claim, request string
	reference      string // name in the container's spec; "" for an extended resource
}

// usesOf returns what a container uses of the pod's claims.
func usesOf(pod *v1.Pod, c *v1.Container) ([]use, error) {
	var out []use
	for i := range pod.Spec.ResourceClaims {
		ref := &pod.Spec.ResourceClaims[i]
		for _, used := range c.Resources.Claims {
			if used.Name != ref.Name {
				continue
			}
			name, _, err := resourceclaim.Name(pod, ref)
			if err != nil {
				return nil, err
			}
			if name != nil {
				out = append(out, use{*name, used.Request, strings.TrimSuffix(used.Name+"/"+used.Request, "/")})
			}
		}
	}
	if extended := pod.Status.ExtendedResourceClaimStatus; extended != nil {
		for _, m := range extended.RequestMappings {
			if q := c.Resources.Requests[v1.ResourceName(m.ResourceName)]; m.ContainerName == c.Name && !q.IsZero() {
				out = append(out, use{claim: extended.ResourceClaimName, request: m.RequestName})
			}
		}
	}
	return out, nil
}

// devices calls yield with the devices for a request and their driver, in a stable order. "" stands
// for all requests.
func (c *claim) devices(request string, yield func(driver string, d device)) {
	for _, driver := range slices.Sorted(maps.Keys(c.Drivers)) {
		for _, d := range c.Drivers[driver] {
			if request == "" || len(d.Requests) == 0 || slices.ContainsFunc(d.Requests, func(r string) bool { return sameRequest(r, request) }) {
				yield(driver, d)
			}
		}
	}
}

// sameRequest reports whether two references lead to the same request. A reference "request" stands
// for whichever subrequest "request/subrequest" was allocated.
func sameRequest(a, b string) bool {
	return a == b || a == resourceclaim.BaseRequestRef(b) || b == resourceclaim.BaseRequestRef(a)
}
