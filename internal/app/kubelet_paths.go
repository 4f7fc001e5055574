package app

import (
	"cmp"
	"errors"

	"github.com/proa-project/proa/internal/app/adapter"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/kube/hostdirs"
	"github.com/proa-project/proa/internal/network/cni/chain"
)

// ownsKubeletPaths reports whether /var/lib/kubelet and /var/log/pods are this node's, in this process's mount namespace.
func (s *system) ownsKubeletPaths() bool { return s.node.paths.Kubelet != "" }

func (s *system) runtimeDirs() hostdirs.Runtime {
	dirs := host.RuntimeDirs(s.layout)
	dirs.OwnRoot = s.node.settings.PrivateHostPaths
	return dirs
}

// provideKubeletPaths gives the node the kubelet's and the container runtime's well-known paths, as far as it can have
// them. Most pods work without.
func (s *system) provideKubeletPaths() {
	s.node.paths = host.Dirs(s.layout).SetUp(s.node.primary, s.log)
	if !s.builtInRuntime() {
		return
	}

	dirs := s.runtimeDirs()
	hasOwnPaths := s.ownsKubeletPaths() || dirs.OwnRoot
	if hasOwnPaths {
		s.node.socketErr = s.provideSocket(dirs)
	}
	// The names of namespaces are unique on a host, so any node whose pods may pass a CNI plugin can have them.
	if hasOwnPaths || s.enclave != nil || !s.builtInIPAM() || chain.Installed(s.layout.CNI()) {
		s.node.namespacesErr = s.provideNamespaces(dirs)
	}
	if err := errors.Join(s.node.socketErr, s.node.namespacesErr); err != nil {
		s.log.Warn("Service meshes and CRI clients may not work", "err", err)
	}
}

func (s *system) provideSocket(dirs hostdirs.Runtime) error {
	if _, _, err := dirs.Sources(); err != nil {
		return err
	}
	s.runtime.NodeSocket = dirs.Socket()
	if !s.ownsKubeletPaths() {
		return nil // only the node's own root filesystem has it
	}
	return dirs.ProvideSocket()
}

func (s *system) provideNamespaces(dirs hostdirs.Runtime) error {
	_, _, err := dirs.Sources()
	if s.enclave != nil {
		err = errors.Join(err, dirs.Cover())
	}
	if err = errors.Join(err, dirs.Prepare()); err != nil {
		return err
	}

	s.runtime.Adopt = func(sandboxID, netNS string) {
		if _, err := dirs.Publish(sandboxID, netNS); err != nil {
			s.log.Warn("Failed to publish the network namespace of a running pod", "sandbox", sandboxID, "err", err)
		}
	}
	return dirs.CheckNamespaces()
}

// nodeNetwork is runtimeNetwork for a node whose pods may look for network namespaces.
func (s *system) nodeNetwork() adapter.PublishingNetwork {
	return adapter.PublishingNetwork{PodNetwork: s.runtimeNetwork(), Dirs: s.runtimeDirs(), Enabled: s.runtime.Adopt != nil}
}

// addRuntimeProblems reports what CRI clients and CNI plugins miss on a running node, although it should have it.
func (s *system) addRuntimeProblems(st *control.Status) {
	socketErr := s.node.socketErr
	namespacesErr := s.node.namespacesErr
	if s.machine != nil {
		socketErr = cmp.Or(socketErr, s.machine.RuntimeErrs[hostdirs.CRI])
		namespacesErr = cmp.Or(namespacesErr, s.machine.RuntimeErrs[hostdirs.NetNS])
	} else if socketErr == nil && s.runtime.NodeSocket != "" {
		socketErr = s.runtimeDirs().CheckSocket()
	}

	if socketErr != nil {
		st.CRISocketProblem = "the CRI socket is not published: " + socketErr.Error()
	}
	st.CNIProblems = s.network.get().Plugins.Warnings()
	if namespacesErr != nil {
		st.CNIProblems = append(st.CNIProblems, "the network namespaces of pods are not published: "+namespacesErr.Error())
	}
	if err := s.node.pluginErr.get(); err != nil {
		st.CNIProblems = append(st.CNIProblems, "the pod network is not available as a CNI plugin: "+(*err).Error())
		return
	}
	st.CNIProblems = append(st.CNIProblems, s.network.get().Chain.Problems()...)
}

// kubeletPathsProblem returns why this node lacks the kubelet's paths although no other cluster has them, or "".
func (s *system) kubeletPathsProblem() string {
	if !s.role.hasNode() || s.node.paths.Problem == nil || s.node.settings.PrivateHostPaths {
		return ""
	}
	return s.node.paths.Problem.Error()
}
