package app

import (
	"cmp"
	"errors"
	"slices"

	"github.com/proa-project/proa/internal/cluster/isolation/rootless"
	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/nodespec"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/network/nodenet"
)

// addExposure adds the ports that other hosts can reach to the status of a process that has started.
func (s *system) addExposure(st *control.Status) {
	var ports []nodenet.Port
	var err error
	if k := s.node.kubelet.get(); k == nil {
		ports, err = nodenet.ListeningPorts(nil)
	} else {
		var public bool
		ports, public, err = s.network.get().Exposed(k.Agent.Pods())
		st.LoadBalancers, err = nodemeta.Scope(public), cmp.Or(err, s.exposureWarning(public))
	}
	if err != nil {
		st.ExposureWarning = err.Error()
	}
	st.RoutedInterfaces = s.config.RoutedInterfaces
	if s.cluster.Network.LeaveFirewalls {
		st.HostFirewalls = "untouched"
	}

	purposes := map[int]string{s.cluster.APIPort: "API server", config.PeekCluster(s.layout).EtcdPort: "etcd"}
	if s.role.hasNode() {
		purposes[s.kubeletPort()] = "node API"
	}
	for component, at := range s.metricsAddresses() {
		purposes[int(at.Port())] = component + " metrics"
	}
	st.Exposed = control.MappedPorts(st.Published)
	for _, p := range s.reachable(ports) {
		p.Purpose = cmp.Or(p.Purpose, purposes[int(p.Port)], "health checks")
		st.Exposed = append(st.Exposed, control.ExposedPort(p))
	}
	st.Exposed = control.SortExposed(st.Exposed)
	if err := s.judgeHostSockets(st.Exposed); err != nil {
		st.ExposureWarning = cmp.Or(st.ExposureWarning, "cannot read the host's firewall: "+err.Error())
	}
}

// judgeHostSockets adds what the host's firewalls do with the ports of an isolated cluster, which are sockets on the host.
func (s *system) judgeHostSockets(exposed []control.ExposedPort) error {
	if s.config.Plan.Placement == plan.UserNamespace {
		for i := range exposed {
			exposed[i].Reason = "a rootless cluster cannot read its rules"
		}
	}
	if len(exposed) == 0 || s.enclave == nil || s.config.Plan.Placement != plan.Namespaces {
		return nil
	}
	ports := make([]nodenet.Port, len(exposed))
	for i, p := range exposed {
		ports[i] = nodenet.Port(p)
	}

	err := s.enclave.OnHost(func() error { return nodenet.JudgeSockets(ports) })
	for i, p := range ports {
		exposed[i] = control.ExposedPort(p)
	}
	return err
}

func (s *system) exposureWarning(public bool) error {
	switch paused := s.safeMode.State(); {
	case paused.Pauses(safemode.Proxy) || paused.Pauses(safemode.NodeAgent):
		return errors.New("in safe mode, the ports of pods and Services may be missing")
	case s.role.hasControlPlane() && s.cluster.PublicLoadBalancers() && !public:
		return errors.New("load balancers stay private until every server has --load-balancers public")
	}
	return nil
}

// reachable translates the ports of the node's network namespace to those of the host, apart from port mappings.
func (s *system) reachable(inside []nodenet.Port) (ports []nodenet.Port) {
	switch {
	case s.enclave != nil || s.config.Plan.ForwardsOnlyAPI():
		if s.config.APIAddress.IsValid() {
			ports = append(ports, nodenet.Port{Address: s.config.APIAddress, Port: uint16(s.cluster.APIPort), Protocol: "TCP"})
		}
		return ports
	case s.config.Plan.Placement == plan.UserNamespace:
		forwarded := rootless.ForwardsNodePorts()
		mappings, _ := nodespec.ParsePorts(s.config.Node.Ports) // publishPorts reports an error
		return slices.DeleteFunc(inside, func(p nodenet.Port) bool {
			takesPort := func(m nodespec.Port) bool { return m.Host.Port() == p.Port && m.UDP == (p.Protocol == "UDP") }
			isNodePort := forwarded && s.config.NodePorts.First <= int(p.Port) && int(p.Port) <= s.config.NodePorts.Last
			return (!isNodePort || slices.ContainsFunc(mappings, takesPort)) && int(p.Port) != s.cluster.APIPort
		})
	}
	return inside
}
