package config

import (
	"fmt"

	"github.com/proa-project/proa/internal/config/settings"
)

// Network holds the node's network settings. They are saved, so that a start without flags does not reset them.
type Network struct {
	PodMTU            int  `json:"podMTU,omitempty"` // 0 means derived from the host's MTU
	RequireEncryption bool `json:"requireEncryption,omitempty"`
	// PrivateLoadBalancers is set in new clusters. Earlier releases lack it, and served load balancers publicly.
	PrivateLoadBalancers bool `json:"privateLoadBalancers,omitempty"`
	LeaveFirewalls       bool `json:"leaveFirewalls,omitempty"`
	// AutoInternalIP is set in new clusters. In earlier releases, the InternalIP was always in the pod CIDR.
	AutoInternalIP bool `json:"autoInternalIP,omitempty"`
}

// PublicLoadBalancers reports whether this host's setting allows other hosts to connect to load balancers. They cannot
// reach the namespaces of an isolated or copied cluster.
func (c Cluster) PublicLoadBalancers() bool {
	return c.Node != "" && !c.Network.PrivateLoadBalancers && !c.Isolated && c.Template == ""
}

// CheckLoadBalancers rejects --load-balancers where it would have no effect.
func (c Config) CheckLoadBalancers() error {
	if existing := PeekCluster(c.Layout); c.Network.LoadBalancers != "" && existing.Server != "" {
		return fmt.Errorf("this host is a node of the cluster at %s: set --load-balancers on its servers", existing.Server)
	}
	return nil
}

// With returns the settings with the flags applied.
func (n Network) With(flags NetworkFlags) Network {
	return Cluster{Network: n}.record(settings.Settings{Network: flags}.Values()).Network
}
