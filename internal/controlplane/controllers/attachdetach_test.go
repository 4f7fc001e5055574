package controllers_test

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestVolumesInUseIncludeThoseWithoutAnAttachment(t *testing.T) {
	c, ctx := start(t), t.Context()
	grown := c.metricsGrow(map[string]float64{`storage_count_attachable_volumes_in_use{node="n",volume_plugin="kubernetes.io/csi:d"}`: 2})
	driver := &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: "d"}, Spec: storagev1.CSIDriverSpec{AttachRequired: new(false)}}
	c.must(c.Client.StorageV1().CSIDrivers().Create(ctx, driver, metav1.CreateOptions{}))
	claim := c.createClaim()
	c.createVolumeFor(claim, v1.PersistentVolumeReclaimRetain, csiSource())
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p"}, Spec: template("i").Spec}
	pod.Spec.NodeName, pod.Spec.Volumes = "n", []v1.Volume{
		{Name: "claimed", VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name}}},
		{Name: "inline", VolumeSource: v1.VolumeSource{CSI: &v1.CSIVolumeSource{Driver: "d"}}},
	}
	c.must(c.Client.CoreV1().Pods(ns).Create(ctx, pod, metav1.CreateOptions{}))
	grown()
}
