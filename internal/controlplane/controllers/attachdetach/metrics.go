package attachdetach

import (
	"sync"

	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"

	"github.com/proa-project/proa/internal/controlplane/controllers/census"
)

// The metrics have kube-controller-manager's names and labels.
var (
	totalVolumes   = census.NewGauge("attachdetach_controller_total_volumes", "Attachments that pods need, and attachments that drivers have made.", "plugin_name", "state")
	volumesInUse   = census.NewGauge("storage_count_attachable_volumes_in_use", "Volumes of a node's pods that need an attachment.", "node", "volume_plugin")
	forcedDetaches = metrics.NewCounterVec(&metrics.CounterOpts{
		Subsystem: "attach_detach_controller", Name: "attachdetach_controller_forced_detaches", Help: "Volumes that were detached without waiting for their unmount.",
	}, []string{"reason"})

	registerMetrics = sync.OnceFunc(func() { legacyregistry.MustRegister(forcedDetaches) })
)

// pluginPrefix precedes a driver's name in labels.
const pluginPrefix = "kubernetes.io/csi:"

func (c *controller) serveMetrics() {
	registerMetrics()
	c.loop.RunAlongside(totalVolumes.Serve(c.countVolumes))
	c.loop.RunAlongside(volumesInUse.Serve(c.countUses))
}

func (c *controller) countVolumes(add census.Add) {
	c.eachWanted(func(w wantedVolume) { add(pluginPrefix+w.volume.Spec.CSI.Driver, "desired_state_of_world") })
	all, _ := c.attachments.List(labels.Everything()) // listing a cache cannot fail
	for _, a := range all {
		if a.Status.Attached && ownNamePattern.MatchString(a.Name) {
			add(pluginPrefix+a.Spec.Attacher, "actual_state_of_world")
		}
	}
}

func (c *controller) countUses(add census.Add) {
	c.eachWanted(func(w wantedVolume) {
		for _, p := range w.pods {
			add(p.Spec.NodeName, pluginPrefix+w.volume.Spec.CSI.Driver)
		}
	})
}

func (c *controller) eachWanted(visit func(wantedVolume)) {
	nodes, _ := c.nodes.List(labels.Everything()) // listing a cache cannot fail
	for _, node := range nodes {
		for _, w := range c.wantedOn(node.Name) {
			visit(w)
		}
	}
}

// recordDetach counts a detach if it was forced.
func recordDetach(v view, a *storagev1.VolumeAttachment) {
	if v.node != nil && outOfService(v.node) {
		forcedDetaches.WithLabelValues("out-of-service").Inc()
	} else if v.detachableIn(a, v.now) > 0 { // still mounted
		forcedDetaches.WithLabelValues("timeout").Inc()
	}
}
