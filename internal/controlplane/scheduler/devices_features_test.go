package scheduler_test

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"
)

// addSlice publishes a ResourceSlice with the given spec, and a class for its devices.
func (c cluster) addSlice(spec string) {
	c.t.Helper()
	slice := &resourceapi.ResourceSlice{ObjectMeta: metav1.ObjectMeta{Name: "slice"}}
	c.must(yaml.UnmarshalStrict([]byte("driver: "+driver+"\npool: {name: p, resourceSliceCount: 1}\nallNodes: true\n"+spec), &slice.Spec))
	_, err := c.Client.ResourceV1().ResourceSlices().Create(c.t.Context(), slice, metav1.CreateOptions{})
	c.must(err)
	class := &resourceapi.DeviceClass{ObjectMeta: metav1.ObjectMeta{Name: "gpu"}}
	_, err = c.Client.ResourceV1().DeviceClasses().Create(c.t.Context(), class, metav1.CreateOptions{})
	c.must(err)
}

func declaring(feature string) func(*v1.Node) {
	return func(n *v1.Node) { n.Status.DeclaredFeatures = []string{feature} }
}

func (c cluster) eventuallyRejected(pod, reason string) {
	c.t.Helper()
	c.eventually(pod+" is rejected for: "+reason, func() bool { return strings.Contains(c.condition(pod).Message, reason) })
}

func TestDevicesConsumeTheNodesResources(t *testing.T) {
	c := start(t)
	c.addNode("n", "4", declaring("DRAExtraNodeAllocatableResources"))
	c.addSlice(`devices:
- {name: a, nodeAllocatableResources: {cpu: {mapping: {deviceMultiplier: 2}}}}
- {name: b, nodeAllocatableResources: {cpu: {mapping: {deviceMultiplier: 2}}}}`)
	c.addNode("a-old", "64")
	c.addClaim("first", "")
	c.addClaim("second", "")

	c.addPod("first", "1", using("first"))
	c.eventuallyOn("first", "n")
	if extra := c.pod("first").Status.ExtraNodeAllocatableResources; len(extra) != 1 || extra[0].Requests.Cpu().Value() != 2 {
		t.Errorf("the status has %v, want 2 CPUs for the pod", extra)
	}
	c.addPod("sharing", "1m", using("first"))
	c.eventuallyRejected("sharing", "cannot be shared across pods")
	c.must(c.Client.CoreV1().Pods(ns).Delete(t.Context(), "sharing", metav1.DeleteOptions{}))

	c.addPod("second", "1m", using("second"))
	c.eventuallyRejected("second", "1 Insufficient cpu, 1 node does not declare")
	c.must(c.Client.CoreV1().Pods(ns).Delete(t.Context(), "first", *metav1.NewDeleteOptions(0)))
	c.eventuallyOn("second", "n")
}

func TestTheExtraResourcesOfAFailedBindingAreCleared(t *testing.T) {
	c := startServer(t)
	c.addNode("n", "4", declaring("DRAExtraNodeAllocatableResources"))
	left := []byte(`{"status": {"extraNodeAllocatableResources": [
		{"containerName": "", "requests": {"cpu": "1"}, "limits": {"cpu": "1"}}]}}`)
	for name, cpu := range map[string]string{"fits": "1", "too-large": "8"} {
		c.addPod(name, cpu)
		_, err := c.Client.CoreV1().Pods(ns).Patch(t.Context(), name, types.MergePatchType, left, metav1.PatchOptions{}, "status")
		c.must(err)
	}

	c.runScheduler()
	c.eventuallyOn("fits", "n")
	c.eventuallyRejected("too-large", "Insufficient cpu")
	for _, name := range []string{"fits", "too-large"} {
		c.eventually(name+" has no extra resources", func() bool {
			pod := c.pod(name)
			return pod.Name == name && len(pod.Status.ExtraNodeAllocatableResources) == 0
		})
	}
}

func TestNominatedPodsReserveWhatTheirDevicesConsume(t *testing.T) {
	c := start(t)
	c.addNode("n", "6", declaring("DRAExtraNodeAllocatableResources"))
	c.addSlice(`devices: [{name: a, nodeAllocatableResources: {cpu: {mapping: {deviceMultiplier: 4}}}}]`)
	c.addClaim("claim", "")
	c.addPod("victim", "2")
	c.eventuallyOn("victim", "n")
	c.addPod("high", "1", using("claim"), c.addHighPriority())
	c.eventually("the node is nominated", func() bool { return c.pod("high").Status.NominatedNodeName == "n" })

	c.addPod("low", "2")
	c.eventuallyRejected("low", "Insufficient cpu")
	c.must(c.Client.CoreV1().Pods(ns).Delete(t.Context(), "victim", *metav1.NewDeleteOptions(0)))
	c.eventuallyOn("high", "n")
}

func TestANewLeaderReservesWhatNominatedPodsDevicesConsume(t *testing.T) {
	c := startServer(t)
	c.addNode("n", "8", declaring("DRAExtraNodeAllocatableResources"))
	c.addSlice(`devices: [{name: a, nodeAllocatableResources: {cpu: {mapping: {deviceMultiplier: 2}}}}]`)
	c.addClaim("claim", "")
	pods := c.Client.CoreV1().Pods(ns)
	patch := func(name, status string) {
		_, err := pods.Patch(t.Context(), name, types.MergePatchType, []byte(`{"status": `+status+`}`), metav1.PatchOptions{}, "status")
		c.must(err)
	}
	for victim, cpu := range map[string]string{"quick": "3", "slow": "2"} {
		c.addPod(victim, cpu, func(p *v1.Pod) { p.Spec.NodeName = "n" })
		patch(victim, `{"conditions": [{"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler"}]}`)
		c.must(pods.Delete(t.Context(), victim, metav1.DeleteOptions{}))
	}
	c.addPod("high", "5", using("claim"), c.addHighPriority())
	patch("high", `{"nominatedNodeName": "n"}`)
	c.runScheduler()
	c.eventuallyRejected("high", "terminating pod on the nominated node")

	c.must(pods.Delete(t.Context(), "quick", *metav1.NewDeleteOptions(0)))
	c.addPod("low", "1")
	c.eventuallyRejected("low", "Insufficient cpu")
}

func TestListAttributesAndSkippedNodeOperations(t *testing.T) {
	c := start(t)
	c.addNode("a-old", "64")
	c.addSlice(`skipNodeOperations: ["*"]
devices: [{name: a, attributes: {links: {ints: [1, 2]}}}, {name: b, attributes: {links: {ints: [3, 4]}}}]`)
	c.addClaim("claim", `device.attributes["`+driver+`"].links.includes(4)`)
	c.addPod("p", "1", using("claim"))
	c.eventuallyRejected("p", "0/1 nodes")

	c.addNode("n", "2", declaring("DRAOptionalNodeOperations"))
	c.eventuallyOn("p", "n")
	if got := c.claim("claim").Allocation.Devices.Results[0]; got.Device != "b" || len(got.SkipNodeOperations) != 1 {
		t.Errorf("got %+v, want the device b, with the slice's skipNodeOperations", got)
	}
}
