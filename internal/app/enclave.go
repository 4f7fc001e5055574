package app

import (
	"os"

	"github.com/proa-project/proa/internal/cluster/isolation/container"
	"github.com/proa-project/proa/internal/cluster/isolation/rootless"
	"github.com/proa-project/proa/internal/cluster/state/host"
)

// hostSocket returns the function that creates sockets in the host's network namespace, or nil if this process runs there.
func (s *system) hostSocket() func(domain, typ int) (fd int, err error) {
	switch {
	case rootless.Inside():
		return rootless.HostSocket
	case s.enclave != nil:
		return s.enclave.HostSocket
	}
	return nil
}

// isPrimary reports whether this node owns port 10250 and the standard kubelet directories, such as /var/lib/kubelet.
func (s *system) isPrimary() bool {
	if s.enclave != nil {
		return s.enclave.OwnsKubeletDirs()
	}
	// A rootless cluster has these to itself.
	return (!s.node.guest || rootless.Inside()) && host.ClaimPrimary(s.layout, s.log)
}

// ownsManifests reports whether the static pods in /etc/kubernetes/manifests are this node's. In kind's node image, proa
// itself stands in for kubeadm.
func (s *system) ownsManifests() bool {
	isKubeadms := host.Dirs(s.layout).HasKubeadmNode() && os.Getenv(container.Env) != container.NodeImage
	return s.node.primary && s.enclave == nil && !isKubeadms
}
