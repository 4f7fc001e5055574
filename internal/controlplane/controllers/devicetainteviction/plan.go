package devicetainteviction

import (
	"slices"
	"time"

	resourceapi "k8s.io/api/resource/v1"
	library "k8s.io/dynamic-resource-allocation/resourceclaim"

	"github.com/proa-project/proa/internal/kube/saturate"
)

// evictAt returns when the pods that use an allocation must be evicted; evict is false if they may stay.
func evictAt(allocation *resourceapi.AllocationResult, published []*resourceapi.ResourceSlice, rules []*resourceapi.DeviceTaintRule, now time.Time) (at time.Time, evict bool) {
	for _, device := range allocation.Devices.Results {
		for _, taint := range taintsOf(device, published, rules) {
			if t, must := toleratedUntil(taint, device.Tolerations, now); must && (!evict || t.Before(at)) {
				at, evict = t, true
			}
		}
	}
	return at, evict
}

// taintsOf returns the NoExecute taints of a device.
func taintsOf(device resourceapi.DeviceRequestAllocationResult, published []*resourceapi.ResourceSlice, rules []*resourceapi.DeviceTaintRule) (taints []resourceapi.DeviceTaint) {
	for _, s := range published {
		if s.Spec.Driver != device.Driver || s.Spec.Pool.Name != device.Pool {
			continue
		}
		if i := slices.IndexFunc(s.Spec.Devices, func(d resourceapi.Device) bool { return d.Name == device.Device }); i >= 0 {
			taints = append(taints, s.Spec.Devices[i].Taints...)
		}
	}
	for _, r := range rules {
		if selects(r.Spec.DeviceSelector, device) {
			taints = append(taints, r.Spec.Taint)
		}
	}
	return slices.DeleteFunc(taints, func(t resourceapi.DeviceTaint) bool { return !ends(t) })
}

// selects reports whether a selector matches a device. An empty selector matches all devices, and a nil
// selector matches none.
func selects(s *resourceapi.DeviceTaintSelector, device resourceapi.DeviceRequestAllocationResult) bool {
	return s != nil && (s.Driver == nil || *s.Driver == device.Driver) && (s.Pool == nil || *s.Pool == device.Pool) && (s.Device == nil || *s.Device == device.Device)
}

// toleratedUntil returns when the toleration of a taint expires. The boolean result is false if the taint
// is tolerated forever.
func toleratedUntil(taint resourceapi.DeviceTaint, tolerations []resourceapi.DeviceToleration, now time.Time) (until time.Time, must bool) {
	until = now
	for _, t := range tolerations {
		if !library.ToleratesTaint(t, taint) {
			continue
		}
		if t.TolerationSeconds == nil {
			return time.Time{}, false
		}
		since := now
		if taint.TimeAdded != nil {
			since = taint.TimeAdded.Time
		}
		if end := since.Add(saturate.Seconds(*t.TolerationSeconds)); end.After(until) {
			until = end
		}
	}
	return until, true
}
