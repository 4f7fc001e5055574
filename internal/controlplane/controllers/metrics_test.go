package controllers_test

import (
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v2 "k8s.io/api/autoscaling/v2"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// metricsGrow returns a function that waits until each series has grown by at least the given amount.
func (c *cluster) metricsGrow(by map[string]float64) func() {
	before := c.metrics()
	return func() {
		for series, n := range by {
			c.eventually(series, func() bool { return c.metrics()[series] >= before[series]+n })
		}
	}
}

func (c *cluster) metrics() map[string]float64 {
	body, err := c.Client.Discovery().RESTClient().Get().AbsPath("/metrics").DoRaw(c.t.Context())
	c.must(body, err)
	values := map[string]float64{}
	for line := range strings.SplitSeq(string(body), "\n") {
		series, value, _ := strings.Cut(line, " ")
		values[series], _ = strconv.ParseFloat(value, 64)
	}
	return values
}

func TestAnAutoscalerIsMeasuredUntilItIsDeleted(t *testing.T) {
	const prefix = "horizontal_pod_autoscaler_controller_"
	const desired = prefix + `desired_replicas{hpa_name="web",namespace="default"}`
	c := start(t)
	grown := c.metricsGrow(map[string]float64{prefix + `reconciliations_total{action="scale_up",error="none"}`: 1, desired: 2})
	web, autoscalers := metav1.ObjectMeta{Name: "web"}, c.Client.AutoscalingV2().HorizontalPodAutoscalers(ns)
	c.must(c.Client.AppsV1().ReplicaSets(ns).Create(t.Context(), &appsv1.ReplicaSet{
		ObjectMeta: web, Spec: appsv1.ReplicaSetSpec{Selector: selector(), Template: template("i")},
	}, metav1.CreateOptions{}))
	c.must(autoscalers.Create(t.Context(), &v2.HorizontalPodAutoscaler{ObjectMeta: web, Spec: v2.HorizontalPodAutoscalerSpec{
		MinReplicas: new(int32(2)), MaxReplicas: 2, ScaleTargetRef: v2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "web"},
	}}, metav1.CreateOptions{}))
	grown()
	c.must(nil, autoscalers.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	c.eventually("the series is gone", func() bool { return c.metrics()[desired] == 0 })
}

func TestAVolumeIsMeasuredUntilItIsDetached(t *testing.T) {
	const inUse = `storage_count_attachable_volumes_in_use{node="n",volume_plugin="kubernetes.io/csi:d"}`
	c := start(t)
	wanted := c.metricsGrow(map[string]float64{
		inUse: 1, "ephemeral_volume_controller_create_total": 1, `pv_collector_bound_pv_count{storage_class=""}`: 1,
		`attachdetach_controller_total_volumes{plugin_name="kubernetes.io/csi:d",state="desired_state_of_world"}`: 1,
	})
	forced := c.metricsGrow(map[string]float64{`attach_detach_controller_attachdetach_controller_forced_detaches{reason="out-of-service"}`: 1})
	c.kubectl("taint", "node", "n", v1.TaintNodeOutOfService+":NoSchedule")
	c.awaitCache(v1.SchemeGroupVersion.WithResource("nodes"))
	modes, size := []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce}, v1.ResourceList{v1.ResourceStorage: resource.MustParse("1")}
	c.must(c.Client.CoreV1().PersistentVolumes().Create(t.Context(), &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "v"}, Spec: v1.PersistentVolumeSpec{
		AccessModes: modes, Capacity: size, PersistentVolumeSource: v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: "d", VolumeHandle: "h"}},
	}}, metav1.CreateOptions{}))
	claim := &v1.PersistentVolumeClaimTemplate{Spec: v1.PersistentVolumeClaimSpec{AccessModes: modes, StorageClassName: new(""), Resources: v1.VolumeResourceRequirements{Requests: size}}}
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p"}, Spec: template("i").Spec}
	pod.Spec.NodeName, pod.Spec.Volumes = "n", []v1.Volume{{Name: "v", VolumeSource: v1.VolumeSource{Ephemeral: &v1.EphemeralVolumeSource{VolumeClaimTemplate: claim}}}}
	c.must(c.Client.CoreV1().Pods(ns).Create(t.Context(), pod, metav1.CreateOptions{}))
	wanted()
	c.eventually("an attachment", func() bool {
		list, err := c.Client.StorageV1().VolumeAttachments().List(t.Context(), metav1.ListOptions{})
		return err == nil && len(list.Items) == 1
	})
	c.must(nil, c.Client.CoreV1().Pods(ns).Delete(t.Context(), "p", *metav1.NewDeleteOptions(0)))
	forced()
	c.eventually("the series is gone", func() bool { return c.metrics()[inUse] == 0 })
}

func TestPublishersAndNodeUpdatesAreMeasured(t *testing.T) {
	c := start(t)
	for _, series := range []string{
		`root_ca_cert_publisher_sync_total{code="200"}`, `root_ca_cert_publisher_sync_duration_seconds_count{code="200"}`,
		`clustertrustbundle_publisher_sync_total{code="200"}`, `clustertrustbundle_publisher_sync_duration_seconds_count{code="200"}`,
		"node_collector_update_node_health_duration_seconds_count",
	} {
		c.eventually(series, func() bool { return c.metrics()[series] > 0 })
	}
}

func TestAScaleDownIsMeasured(t *testing.T) {
	c := start(t)
	grown := c.metricsGrow(map[string]float64{"replicaset_controller_sorting_deletion_age_ratio_sum": 1})
	c.kubectl("create", "deployment", "web", "--image=i", "--replicas=2")
	c.eventually("ready pods", func() bool {
		c.node()
		d, err := c.Client.AppsV1().Deployments(ns).Get(t.Context(), "web", metav1.GetOptions{})
		return err == nil && d.Status.ReadyReplicas == 2
	})
	c.kubectl("scale", "deployment", "web", "--replicas=1")
	grown()
}

func TestMirroredEndpointsAreMeasuredUntilTheyAreDeleted(t *testing.T) {
	const prefix = "endpoint_slice_mirroring_controller_"
	c, db := start(t), metav1.ObjectMeta{Name: "db"}
	desires := func(endpoints, slices float64) {
		c.eventually("the desired numbers", func() bool {
			m := c.metrics()
			return m[prefix+"endpoints_desired"] == endpoints && m[prefix+"desired_endpoint_slices"] == slices
		})
	}
	grown := c.metricsGrow(map[string]float64{
		prefix + "endpoints_added_per_sync_sum": 3, prefix + "endpoints_updated_per_sync_sum": 1, prefix + "endpoints_removed_per_sync_sum": 2, prefix + "endpoints_sync_duration_count": 2,
	})
	c.must(c.Client.CoreV1().Services(ns).Create(t.Context(), &v1.Service{ObjectMeta: db, Spec: v1.ServiceSpec{ClusterIP: v1.ClusterIPNone}}, metav1.CreateOptions{}))
	endpoints, addresses := c.Client.CoreV1().Endpoints(ns), []v1.EndpointAddress{{IP: "192.0.2.1"}, {IP: "192.0.2.2"}, {IP: "2001:db8::1"}}
	c.must(endpoints.Create(t.Context(), &v1.Endpoints{ObjectMeta: db, Subsets: []v1.EndpointSubset{{Addresses: addresses}}}, metav1.CreateOptions{}))
	desires(3, 2)
	c.must(endpoints.Update(t.Context(), &v1.Endpoints{ObjectMeta: db, Subsets: []v1.EndpointSubset{{NotReadyAddresses: addresses[:1]}}}, metav1.UpdateOptions{}))
	desires(1, 1)
	grown()
	c.must(nil, endpoints.Delete(t.Context(), db.Name, metav1.DeleteOptions{}))
	desires(0, 0)
}
