package scheduler_test

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
	"github.com/proa-project/proa/internal/controlplane/scheduler"
	"github.com/proa-project/proa/internal/controlplane/scheduler/profile"
)

const driver = "gpu.example.com"

// addDevices publishes devices of a node, as its driver does.
func (c cluster) addDevices(node string, names ...string) {
	c.t.Helper()
	slice := &resourceapi.ResourceSlice{ObjectMeta: metav1.ObjectMeta{GenerateName: node + "-"}, Spec: resourceapi.ResourceSliceSpec{
		Driver: driver, NodeName: &node, Pool: resourceapi.ResourcePool{Name: node + names[0], ResourceSliceCount: 1},
	}}
	for _, name := range names {
		slice.Spec.Devices = append(slice.Spec.Devices, resourceapi.Device{Name: name, Attributes: map[resourceapi.QualifiedName]resourceapi.DeviceAttribute{
			"large": {BoolValue: new(name == "large")}}})
	}
	_, err := c.Client.ResourceV1().ResourceSlices().Create(c.t.Context(), slice, metav1.CreateOptions{})
	c.must(err)
}

// addClaim creates a claim for one device that the CEL expression accepts.
func (c cluster) addClaim(name, selector string) {
	c.t.Helper()
	request := resourceapi.DeviceRequest{Name: "one", Exactly: &resourceapi.ExactDeviceRequest{DeviceClassName: "gpu"}}
	if selector != "" {
		request.Exactly.Selectors = []resourceapi.DeviceSelector{{CEL: &resourceapi.CELDeviceSelector{Expression: selector}}}
	}
	_, err := c.Client.ResourceV1().ResourceClaims(ns).Create(c.t.Context(), &resourceapi.ResourceClaim{
		ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: resourceapi.ResourceClaimSpec{Devices: resourceapi.DeviceClaim{Requests: []resourceapi.DeviceRequest{request}}},
	}, metav1.CreateOptions{})
	c.must(err)
}

func (c cluster) claim(name string) resourceapi.ResourceClaimStatus {
	claim, err := c.Client.ResourceV1().ResourceClaims(ns).Get(c.t.Context(), name, metav1.GetOptions{})
	c.must(err)
	return claim.Status
}

func using(claims ...string) func(*v1.Pod) {
	return func(p *v1.Pod) {
		for i := range claims {
			p.Spec.ResourceClaims = append(p.Spec.ResourceClaims, v1.PodResourceClaim{Name: fmt.Sprintf("c%d", i), ResourceClaimName: &claims[i]})
		}
	}
}

func TestDevicesAreAllocated(t *testing.T) {
	c := start(t)
	c.addNode("plain", "4")
	c.addNode("gpus", "4")
	c.addClaim("first", "")
	c.addPod("early", "1", using("first"))
	c.eventually("the pod waits for the class", func() bool {
		return strings.HasPrefix(c.condition("early").Message, "0/2 nodes are available: request one: device class gpu does not exist.")
	})
	_, err := c.Client.ResourceV1().DeviceClasses().Create(t.Context(), &resourceapi.DeviceClass{ObjectMeta: metav1.ObjectMeta{Name: "gpu"}}, metav1.CreateOptions{})
	c.must(err)
	c.addDevices("gpus", "small")
	c.eventually("the pod is on the node with the device", func() bool { return c.pod("early").Spec.NodeName == "gpus" })
	got := c.claim("first")
	if got.Allocation == nil || got.Allocation.Devices.Results[0].Device != "small" || len(got.ReservedFor) != 1 || got.ReservedFor[0].Name != "early" {
		t.Errorf("status of the claim: %+v", got)
	}
	c.addPod("sharing", "1", using("first"))
	c.eventually("another pod shares the claim", func() bool { return c.pod("sharing").Spec.NodeName == "gpus" && len(c.claim("first").ReservedFor) == 2 })

	c.addClaim("second", `device.attributes["`+driver+`"].large`)
	c.addPod("late", "1", using("second"))
	c.eventually("no device is left", func() bool {
		return strings.HasPrefix(c.condition("late").Message, "0/2 nodes are available: 2 cannot allocate all claims.")
	})
	c.addDevices("plain", "little", "large")
	c.eventually("a new device is used", func() bool { return c.pod("late").Spec.NodeName == "plain" })
	if got := c.claim("second").Allocation.Devices.Results[0].Device; got != "large" {
		t.Errorf("device %s", got)
	}
}

func TestCapacityIsRoundedUpUnlessFractionsAreEnabled(t *testing.T) {
	for enabled, want := range map[string]string{"false": "2", "true": "1500m"} {
		t.Run(enabled, func(t *testing.T) {
			t.Parallel()
			served, err := kubeversion.Selection{Version: "1.37", FeatureGates: []string{"DRAFractionalCapacityRange=" + enabled}}.Resolve()
			c := newCluster(t, apitest.Start(t, func(c *apiserver.Config) { c.API = served }))
			c.must(err)
			create := func(path, spec string) {
				c.must(c.Client.ResourceV1().RESTClient().Post().Suffix(path).SetHeader("Content-Type", "application/yaml").
					Body([]byte("metadata: {name: gpu}\nspec: " + spec)).Do(t.Context()).Error())
			}
			create("deviceclasses", "{}")
			create("resourceslices", `{driver: a.b, allNodes: true, pool: {name: p, resourceSliceCount: 1}, devices: [{name: d, allowMultipleAllocations: true,
  capacity: {cores: {value: 4, requestPolicy: {default: 1, validRange: {min: 1, step: 500m}}}}}]}`)
			create("namespaces/default/resourceclaims", "{devices: {requests: [{name: r, exactly: {deviceClassName: gpu, capacity: {requests: {cores: 1200m}}}}]}}")
			c.runScheduler()
			c.addNode("node", "4")
			c.addPod("pod", "1", using("gpu"))
			c.eventuallyOn("pod", "node")
			if got := c.claim("gpu").Allocation.Devices.Results[0].ConsumedCapacity["cores"]; got.String() != want {
				t.Errorf("consumed %s, want %s", &got, want)
			}
		})
	}
}

// A selector that fails on one node is a user error that must be reported, so the pod is not scheduled to another node.
func TestABrokenSelectorIsShown(t *testing.T) {
	c := start(t)
	c.addNode("a", "4")
	c.addNode("b", "4")
	_, err := c.Client.ResourceV1().DeviceClasses().Create(t.Context(), &resourceapi.DeviceClass{ObjectMeta: metav1.ObjectMeta{Name: "gpu"}}, metav1.CreateOptions{})
	c.must(err)
	c.addDevices("a", "large")
	c.addClaim("broken", `device.attributes["`+driver+`"].missing`)
	c.addPod("p", "1", using("broken"))
	c.eventuallyRejected("p", "CEL runtime error")
	if node := c.pod("p").Spec.NodeName; node != "" {
		t.Errorf("the pod is on %s", node)
	}
}

// Devices provide an extended resource on nodes that have no device plugin for it.
func TestExtendedResourcesAreDevices(t *testing.T) {
	c := start(t)
	c.addNode("plugin", "4", func(n *v1.Node) { n.Spec.Unschedulable = true })
	c.addNode("gpus", "4")
	resourceName := "example.com/gpu"
	wants := func(p *v1.Pod) {
		p.Spec.Containers[0].Resources.Limits = v1.ResourceList{v1.ResourceName(resourceName): resource.MustParse("2")}
		p.Spec.Containers[0].Resources.Requests[v1.ResourceName(resourceName)] = resource.MustParse("2")
	}
	c.addPod("p", "1", wants)
	c.eventually("no node has the resource", func() bool { return strings.Contains(c.condition("p").Message, "Insufficient example.com/gpu") })
	_, err := c.Client.ResourceV1().DeviceClasses().Create(t.Context(), &resourceapi.DeviceClass{
		ObjectMeta: metav1.ObjectMeta{Name: "gpu"}, Spec: resourceapi.DeviceClassSpec{ExtendedResourceName: &resourceName}}, metav1.CreateOptions{})
	c.must(err)
	c.eventually("there are no devices", func() bool { return strings.Contains(c.condition("p").Message, "cannot allocate all claims") })
	c.addDevices("gpus", "a", "b", "c")
	c.eventuallyOn("p", "gpus")
	status := c.pod("p").Status.ExtendedResourceClaimStatus
	if status == nil || len(status.RequestMappings) != 1 || status.RequestMappings[0].ContainerName != "c" {
		t.Fatalf("the pod's status: %+v", status)
	}
	if got := c.claim(status.ResourceClaimName); len(got.Allocation.Devices.Results) != 2 || len(got.ReservedFor) != 1 {
		t.Errorf("the claim's status: %+v", got)
	}
	c.addPod("late", "1", wants)
	c.eventually("one device is not enough", func() bool { return strings.Contains(c.condition("late").Message, "cannot allocate all claims") })

	plugin, err := c.Client.CoreV1().Nodes().Get(t.Context(), "plugin", metav1.GetOptions{})
	c.must(err)
	plugin.Status.Allocatable[v1.ResourceName(resourceName)] = resource.MustParse("2")
	plugin, err = c.Client.CoreV1().Nodes().UpdateStatus(t.Context(), plugin, metav1.UpdateOptions{})
	c.must(err)
	plugin.Spec.Unschedulable = false
	_, err = c.Client.CoreV1().Nodes().Update(t.Context(), plugin, metav1.UpdateOptions{})
	c.must(err)
	c.eventuallyOn("late", "plugin")
	if status := c.pod("late").Status.ExtendedResourceClaimStatus; status != nil {
		t.Errorf("a node with a device plugin got devices by a claim: %+v", status)
	}
}

// The nodes differ only in their devices, so the share of allocated devices decides.
func TestDevicesCountInResourceScores(t *testing.T) {
	const gpu = "example.com/gpu"
	for strategy, nodes := range map[string][]string{
		"LeastAllocated": {"five", "five", "two", "five", "five"},
		"MostAllocated":  {"two", "two", "five"},
	} {
		t.Run(strategy, func(t *testing.T) {
			profiles, err := profile.Parse([]byte(`{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [{"pluginConfig": [
				{"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "` + strategy + `", "resources": [{"name": "` + gpu + `"}]}}}]}]}`))
			if err != nil {
				t.Fatal(err)
			}
			t.Parallel()
			c := withoutScheduler(t, apitest.Start(t))
			c.addNode("two", "4")
			c.addNode("five", "4")
			c.addDevices("two", "a", "b", "large")
			c.addDevices("five", "a", "b", "c", "d", "e")
			_, err = c.Client.ResourceV1().DeviceClasses().Create(t.Context(), &resourceapi.DeviceClass{ObjectMeta: metav1.ObjectMeta{Name: "gpu"}, Spec: resourceapi.DeviceClassSpec{
				ExtendedResourceName: new(gpu),
				Selectors:            []resourceapi.DeviceSelector{{CEL: &resourceapi.CELDeviceSelector{Expression: `!device.attributes["` + driver + `"].large`}}},
			}}, metav1.CreateOptions{})
			c.must(err)
			c = newCluster(t, c.Server, func(c *scheduler.Config) { c.Profiles = profiles }) // its first lists have all devices
			c.runScheduler()
			for i, node := range nodes {
				name := fmt.Sprint("p", i)
				c.addPod(name, "0", func(p *v1.Pod) { p.Spec.Containers[0].Resources.Limits = v1.ResourceList{gpu: resource.MustParse("1")} })
				c.eventuallyOn(name, node)
			}
		})
	}
}
