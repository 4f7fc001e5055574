package nodenet

import (
	"context"
	"net/netip"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/portowner"
	"github.com/proa-project/proa/internal/network/cni"
)

// filteringPeriod is how often nodemeta.BlockedPorts, nodemeta.PolicyGap and portowner.Annotation are computed.
const filteringPeriod = 2 * time.Second

// announceFiltering keeps those annotations up to date until ctx is cancelled.
func (n *Network) announceFiltering(ctx context.Context, c PeersConfig) {
	sent := map[string]string{}
	announce := func(annotation, value string) {
		known, ok := sent[annotation]
		if !ok {
			self, err := n.nodes.Get(n.cfg.Cluster.Node)
			if err != nil {
				return // it is not registered yet
			}
			known = self.Annotations[annotation]
		}
		if value != known {
			sent[annotation] = value
			c.Announce(annotation, value)
		}
	}

	wait.UntilWithContext(ctx, func(context.Context) {
		pods := c.Pods()
		announce(nodemeta.PolicyGap, n.policyGap(pods).Annotation())
		announce(portowner.Annotation, portowner.Join(n.proxy.Conflicts()))
		if blocked, err := n.blockedPorts(pods); err == nil { // the status reports the error
			announce(nodemeta.BlockedPorts, nodemeta.JoinBlockedPorts(blocked))
		}
	}, filteringPeriod)
}

// policyGap returns why NetworkPolicies may not apply to the node's pods.
func (n *Network) policyGap(pods []*v1.Pod) nodemeta.Gap {
	if b := n.Plugins.Bypass(); b.Plugin != "" {
		gap := nodemeta.Gap{Scope: nodemeta.GapUnknown, Cause: b.Cause(), Remedy: cni.BypassRemedy}
		if b.All {
			gap.Scope = nodemeta.GapAll
		}
		return gap
	}

	if n.cfg.ExternalRuntime {
		stopping := func(p *v1.Pod) bool { return p.DeletionTimestamp != nil }
		foreign := func(a netip.Addr) bool { return !n.Pods.Owns(a) }
		if slices.ContainsFunc(podAddrs(slices.DeleteFunc(slices.Clone(pods), stopping)), foreign) {
			return nodemeta.Gap{Scope: nodemeta.GapUnknown, Cause: "that is up to the CNI plugins of the external container runtime"}
		}
	}

	if n.cfg.SafeMode.State().Pauses(safemode.NetworkPolicy) {
		return nodemeta.Gap{Scope: nodemeta.GapUnknown, Cause: "safe mode has paused their updates"}
	}
	if bridge, found := n.Pods.Unfiltered(); found {
		cause := "the bridge " + bridge.Name + " bypasses the node's packet filter"
		return nodemeta.Gap{Scope: nodemeta.GapSameNode, Cause: cause, Remedy: bridge.Remedy.Error()}
	}
	return nodemeta.Gap{}
}

func (n *Network) blockedPorts(pods []*v1.Pod) (blocked []nodemeta.BlockedPort, err error) {
	host, err := n.readFirewalls()
	if len(host.ways) == 0 {
		return nil, err
	}
	ports, _ := n.workloadPorts(pods, host)
	for _, p := range ports {
		if p.Firewall != "" {
			blocked = append(blocked, p.BlockedPort)
		}
	}
	return blocked, nil
}
