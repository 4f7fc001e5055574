package controllers_test

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"
)

// createClaim creates the claim "data".
func (c *cluster) createClaim() *v1.PersistentVolumeClaim {
	claim, err := c.Client.CoreV1().PersistentVolumeClaims(ns).Create(c.t.Context(), &v1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: "data"},
		Spec: v1.PersistentVolumeClaimSpec{
			AccessModes: []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce},
			Resources:   v1.VolumeResourceRequirements{Requests: v1.ResourceList{v1.ResourceStorage: resource.MustParse("1")}},
		},
	}, metav1.CreateOptions{})
	c.must(claim, err)
	return claim
}

// createVolumeFor creates the volume "v", as a provisioner would.
func (c *cluster) createVolumeFor(claim *v1.PersistentVolumeClaim, policy v1.PersistentVolumeReclaimPolicy, source v1.PersistentVolumeSource) {
	c.must(c.Client.CoreV1().PersistentVolumes().Create(c.t.Context(), &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "v"}, Spec: v1.PersistentVolumeSpec{
		AccessModes: claim.Spec.AccessModes, Capacity: claim.Spec.Resources.Requests, StorageClassName: storagehelpers.GetPersistentVolumeClaimClass(claim),
		ClaimRef: &v1.ObjectReference{Namespace: ns, Name: claim.Name, UID: claim.UID}, PersistentVolumeReclaimPolicy: policy, PersistentVolumeSource: source,
	}}, metav1.CreateOptions{}))
}

func csiSource() v1.PersistentVolumeSource {
	return v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: "d", VolumeHandle: "h"}}
}

func TestAProvisionerIsMeasuredUntilItsClassIsDeleted(t *testing.T) {
	const provisions = `volume_operation_total_seconds_count{operation_name="provision",plugin_name="d"}`
	c := start(t)
	provisioned := c.metricsGrow(map[string]float64{
		provisions: 1, "retroactive_storageclass_total": 1, `pv_collector_total_pv_count{plugin_name="N/A",volume_mode="Filesystem"}`: 1, `pv_collector_bound_pv_count{storage_class="fast"}`: 1,
	})
	released := c.metricsGrow(map[string]float64{`pv_collector_unbound_pv_count{storage_class="fast"}`: 1})
	deleted := c.metricsGrow(map[string]float64{`volume_operation_total_seconds_count{operation_name="delete",plugin_name="d"}`: 1})
	c.kubectl("delete", "storageclass", "--all") // the claim must precede its default class
	c.awaitCache(storagev1.SchemeGroupVersion.WithResource("storageclasses"))
	claim := c.createClaim()
	c.must(c.Client.StorageV1().StorageClasses().Create(t.Context(), &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: "fast", Annotations: map[string]string{"storageclass.kubernetes.io/is-default-class": "true"}}, Provisioner: "d",
	}, metav1.CreateOptions{}))
	c.sees("ExternalProvisioning")
	claim.Spec.StorageClassName = new("fast")
	c.createVolumeFor(claim, v1.PersistentVolumeReclaimDelete, csiSource())
	provisioned()
	c.kubectl("delete", "pvc", "data")
	released()
	c.kubectl("delete", "pv", "v")
	deleted()
	c.kubectl("delete", "storageclass", "fast")
	c.eventually("the series is gone", func() bool { return c.metrics()[provisions] == 0 })
}

func TestAFailedVolumeDeletionIsMeasured(t *testing.T) {
	c := start(t)
	grown := c.metricsGrow(map[string]float64{
		`volume_operation_errors_total{operation_name="delete",plugin_name="kubernetes.io/host-path"}`: 1,
		`pv_collector_total_pv_count{plugin_name="kubernetes.io/host-path",volume_mode="Filesystem"}`:  1,
	})
	c.createVolumeFor(c.createClaim(), v1.PersistentVolumeReclaimDelete, v1.PersistentVolumeSource{HostPath: &v1.HostPathVolumeSource{Path: t.TempDir()}})
	c.kubectl("delete", "pvc", "data")
	grown()
}
