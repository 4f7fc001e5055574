package kubelet

import (
	"fmt"
	"net"
	"net/netip"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/node"
	"github.com/proa-project/proa/internal/node/machine"
	"github.com/proa-project/proa/internal/node/register"
)

func (k *Kubelet) makeRegistrar() (err error) {
	c := k.cfg.Settings.Register
	c.Name = k.cfg.Cluster.Node
	c.Addresses = k.addresses(k.cfg.InternalIPs)
	k.hostIPs.Store(new(toStrings(k.cfg.InternalIPs)))
	c.Port = int32(k.cfg.Listener.Addr().(*net.TCPAddr).Port)
	c.Version = version.Kubernetes + "+proa"
	c.Pods = register.Pods{Max: k.cfg.PodCapacity, CIDRs: toStrings(k.cfg.Cluster.PodRanges())}
	c.Labels, c.Annotations = k.cfg.Labels, k.cfg.Annotations
	c.DataDir = k.cfg.Layout.Data
	c.Client, c.Runtime, c.Images = k.cfg.Kube.Client, k.cfg.Runtime.Containers, k.cfg.Runtime.Images
	c.Events = func(_ *v1.Node, reason, message string) { k.nodeEvent(v1.EventTypeNormal, reason, message) }
	c.Replaced = func() { k.csi.ReportAgain() }
	if k.cfg.Settings.PrivateHostPaths {
		c.MachineID = machine.ID(k.cfg.Layout)
	}
	c.Log = k.cfg.Log
	if k.Registrar, err = register.New(c); err != nil {
		return err
	}
	_, err = informer.Nodes(k.cfg.Kube.Informers).Informer().AddEventHandler(k.Registrar.NodeHandler())
	return err
}

// nodeEvent records an event about the node.
func (k *Kubelet) nodeEvent(kind, reason, message string) {
	k.recorder.Event(node.NodeReference(k.cfg.Cluster.Node, k.Registrar.Node()), kind, reason, message)
}

func toStrings[T fmt.Stringer](values []T) (out []string) {
	for _, v := range values {
		out = append(out, v.String())
	}
	return out
}

// SetPodRanges reports the node's new pod CIDRs and pod capacity.
func (k *Kubelet) SetPodRanges(ranges []netip.Prefix, capacity int) {
	k.Registrar.SetPods(register.Pods{Max: capacity, CIDRs: toStrings(ranges)})
}

// SetInternalIPs reports new addresses in the status of the Node and of its pods.
func (k *Kubelet) SetInternalIPs(addrs []netip.Addr) {
	k.hostIPs.Store(new(toStrings(addrs)))
	k.Registrar.SetAddresses(k.addresses(addrs))
	k.Agent.HostIPsChanged()
}

func (k *Kubelet) addresses(internal []netip.Addr) (all []v1.NodeAddress) {
	for _, a := range internal {
		all = append(all, v1.NodeAddress{Type: v1.NodeInternalIP, Address: a.String()})
	}
	if k.cfg.ExternalIP.IsValid() {
		all = append(all, v1.NodeAddress{Type: v1.NodeExternalIP, Address: k.cfg.ExternalIP.String()})
	}
	return all
}
