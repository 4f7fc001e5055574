package persistentvolume

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/controlplane/controllers/census"
	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
)

// The metrics have kube-controller-manager's names and labels.
var (
	boundVolumes   = census.NewGauge("pv_collector_bound_pv_count", "Number of bound PersistentVolumes", "storage_class")
	unboundVolumes = census.NewGauge("pv_collector_unbound_pv_count", "Number of unbound PersistentVolumes", "storage_class")
	boundClaims    = census.NewGauge("pv_collector_bound_pvc_count", "Number of bound PersistentVolumeClaims", "namespace", "storage_class", "volume_attributes_class")
	unboundClaims  = census.NewGauge("pv_collector_unbound_pvc_count", "Number of unbound PersistentVolumeClaims", "namespace", "storage_class", "volume_attributes_class")
)

func (c *controller) serveMetrics(loop *reconcile.Loop) {
	loop.RunAlongside(boundVolumes.Serve(c.countVolumes(true)))
	loop.RunAlongside(unboundVolumes.Serve(c.countVolumes(false)))
	loop.RunAlongside(boundClaims.Serve(c.countClaims(true)))
	loop.RunAlongside(unboundClaims.Serve(c.countClaims(false)))
}

func (c *controller) countVolumes(bound bool) func(census.Add) {
	return func(add census.Add) {
		for _, o := range c.index.volumes.List() {
			if v := o.(*v1.PersistentVolume); (v.Spec.ClaimRef != nil) == bound {
				add(v.Spec.StorageClassName)
			}
		}
	}
}

func (c *controller) countClaims(bound bool) func(census.Add) {
	return func(add census.Add) {
		for _, o := range c.index.claims.List() {
			if p := o.(*v1.PersistentVolumeClaim); (p.Spec.VolumeName != "") == bound {
				add(p.Namespace, ptr.Deref(p.Spec.StorageClassName, ""), ptr.Deref(p.Spec.VolumeAttributesClassName, ""))
			}
		}
	}
}
