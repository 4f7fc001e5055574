package nodenet

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

// maxNamed limits the nodes that the warning lists.
const maxNamed = 5

// EncryptionWarning names the other hosts to which this node sends pod traffic unencrypted, or returns "".
func (n *Network) EncryptionWarning() string {
	if n.tunnel == nil || !n.cfg.BuiltInIPAM { // a CNI plugin has its own encryption
		return ""
	}
	self, err := n.nodes.Get(n.cfg.Cluster.Node)
	if err != nil {
		return ""
	}
	all, _ := n.nodes.List(labels.Everything()) // an in-memory lister never fails
	plaintext := slices.DeleteFunc(all, func(other *v1.Node) bool {
		pods, _ := netip.ParsePrefix(other.Spec.PodCIDR) // without one, it is not a peer
		return n.tunnel.Encrypts(pods)
	})
	return encryptionWarning(self, plaintext, n.tunnel.Encryption().Missing != nil)
}

// encryptionWarning describes the peers to which self sends plaintext.
func encryptionWarning(self *v1.Node, plaintext []*v1.Node, lacksWireGuard bool) string {
	isLocal := func(n *v1.Node) bool { return n.Labels[nodemeta.LocalNode] != "" }

	var names []string
	for _, other := range plaintext {
		sameHost := isLocal(self) || isLocal(other) // a cluster with local nodes has no other hosts
		if nodemeta.IsReady(other) && !sameHost {
			names = append(names, other.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}

	slices.Sort(names)
	peers := strings.Join(names[:min(len(names), maxNamed)], ", ")
	if len(names) > maxNamed {
		peers += fmt.Sprintf(" and %d more", len(names)-maxNamed)
	}
	remedy := "their kernels have no WireGuard. Run `modprobe wireguard` and restart proa there, or use a trusted network"
	if lacksWireGuard {
		remedy = "this host has no WireGuard. Run `modprobe wireguard` and restart proa, or use a trusted network"
	}
	return fmt.Sprintf("pod traffic to %s is not encrypted: %s", peers, remedy)
}
