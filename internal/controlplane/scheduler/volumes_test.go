package scheduler_test

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"
)

const storageDriver = "disks.example.com"

// startWithStorage returns a cluster with the node "n", which attaches two volumes. No provisioner runs, so a pod with an
// unbound claim stays assumed on the node.
func startWithStorage(t *testing.T) cluster {
	t.Helper()
	c := start(t)
	_, err := c.Client.StorageV1().CSINodes().Create(t.Context(), &storagev1.CSINode{ObjectMeta: metav1.ObjectMeta{Name: "n"}, Spec: storagev1.CSINodeSpec{
		Drivers: []storagev1.CSINodeDriver{{Name: storageDriver, NodeID: "n", Allocatable: &storagev1.VolumeNodeResources{Count: new(int32(2))}}},
	}}, metav1.CreateOptions{})
	c.must(err)
	_, err = c.Client.StorageV1().StorageClasses().Create(t.Context(), &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: "disks"}, Provisioner: storageDriver, VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer),
	}, metav1.CreateOptions{})
	c.must(err)
	c.addNode("n", "4")
	return c
}

// addVolumeClaim creates a claim, and its volume if it is to be bound.
func (c cluster) addVolumeClaim(name string, mode v1.PersistentVolumeAccessMode, bound bool) {
	c.t.Helper()
	modes, size := []v1.PersistentVolumeAccessMode{mode}, v1.ResourceList{v1.ResourceStorage: resource.MustParse("1Gi")}
	claim := &v1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.PersistentVolumeClaimSpec{
		StorageClassName: new("disks"), AccessModes: modes, Resources: v1.VolumeResourceRequirements{Requests: size},
	}}
	if bound {
		claim.Spec.VolumeName, claim.Annotations = name, map[string]string{storagehelpers.AnnBindCompleted: "yes"}
		_, err := c.Client.CoreV1().PersistentVolumes().Create(c.t.Context(), &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.PersistentVolumeSpec{
			AccessModes: modes, Capacity: size, PersistentVolumeSource: v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: storageDriver, VolumeHandle: name}},
		}}, metav1.CreateOptions{})
		c.must(err)
	}
	_, err := c.Client.CoreV1().PersistentVolumeClaims(ns).Create(c.t.Context(), claim, metav1.CreateOptions{})
	c.must(err)
}

func mounting(claim string) func(*v1.Pod) {
	return func(p *v1.Pod) {
		p.Spec.Volumes = append(p.Spec.Volumes, v1.Volume{Name: claim, VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}})
	}
}

// volumeConflicts lists one claim per pod, such that the last pod conflicts with the others.
var volumeConflicts = map[string]struct {
	mode   v1.PersistentVolumeAccessMode
	claims []string
}{
	"exceed max volume count":       {v1.ReadWriteOnce, []string{"a", "b", "c"}},
	"already in-use by another pod": {v1.ReadWriteOncePod, []string{"a", "a"}},
}

func TestAssumedPodsHoldTheirVolumes(t *testing.T) {
	for reason, conflict := range volumeConflicts {
		t.Run(reason, func(t *testing.T) {
			c := startWithStorage(t)
			for _, claim := range []string{"a", "b", "c"} {
				c.addVolumeClaim(claim, conflict.mode, false)
			}
			for i, claim := range conflict.claims {
				c.addPod(fmt.Sprint("p", i), "1m", mounting(claim))
			}
			c.eventually("one pod is rejected", func() bool {
				rejected := 0
				for i := range conflict.claims {
					rejected += strings.Count(c.condition(fmt.Sprint("p", i)).Message, reason)
				}
				return rejected == 1
			})
		})
	}
}

func TestPreemptionFreesVolumes(t *testing.T) {
	for reason, conflict := range volumeConflicts {
		t.Run(reason, func(t *testing.T) {
			c := startWithStorage(t)
			high := c.addHighPriority()
			for _, claim := range []string{"a", "b", "c"} {
				c.addVolumeClaim(claim, conflict.mode, true)
			}
			c.addPod("bystander", "1m")
			last := len(conflict.claims) - 1
			for _, claim := range conflict.claims[:last] {
				c.addPod(claim, "1m", mounting(claim), func(p *v1.Pod) { p.Spec.TerminationGracePeriodSeconds = new(int64(0)) })
				c.eventuallyOn(claim, "n")
			}
			c.addPod("high", "1m", mounting(conflict.claims[last]), high)
			c.eventuallyOn("high", "n")
			left, err := c.Client.CoreV1().Pods(ns).List(t.Context(), metav1.ListOptions{})
			c.must(err)
			if spared := c.pod("bystander").DeletionTimestamp == nil; len(left.Items) != len(conflict.claims) || !spared {
				t.Errorf("%d pods are left, want %d; the one without volumes was spared: %t", len(left.Items), len(conflict.claims), spared)
			}
		})
	}
}

func TestAPodDoesNotConflictWithItself(t *testing.T) {
	c := startWithStorage(t)
	c.addVolumeClaim("a", v1.ReadWriteOncePod, false)
	c.addPod("p", "1m", mounting("a"))
	c.eventually("the pod waits for its volume", func() bool {
		claim, err := c.Client.CoreV1().PersistentVolumeClaims(ns).Get(t.Context(), "a", metav1.GetOptions{})
		return err == nil && claim.Annotations[storagehelpers.AnnSelectedNode] == "n"
	})
	if got := c.scheduler.Rejections(t.Context(), c.pod("p")); len(got) > 0 {
		t.Errorf("a node has taken it, and %v", got)
	}
}
