package app

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/labels"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/app/adapter"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/network/floating"
)

// electionGrace is how long a server without an etcd leader still counts as serving, so that an election does not
// change the order in which servers take the floating IP.
const electionGrace = 5 * time.Second

// floatingIP returns the address that this host may hold, if any. The cluster's settings must have been opened.
func (s *system) floatingIP() netip.Addr {
	isOnHost := s.role == RoleJoinedServer || s.config.Plan.CanFloat() // a joined server has no plan
	if !s.role.hasControlPlane() || !isOnHost {
		return netip.Addr{}
	}
	return s.config.FloatingIP
}

// certifyFloatingIP returns the API server's keys, with the floating IP in its certificate.
func (s *system) certifyFloatingIP(keys apiserver.Keys) (apiserver.Keys, error) {
	if !s.floatingIP().IsValid() {
		return keys, nil
	}
	creds := s.controlPlane.credentials.get()
	if err := creds.AddAddress(s.floatingIP()); err != nil {
		return keys, err
	}
	return adapter.APIKeys(creds.Current())
}

// startFloatingIP must precede the node's start, which dismisses the standby and reads the host's addresses.
func (s *system) startFloatingIP(ctx context.Context, components *errgroup.Group, shared informer.Factory) error {
	address := s.floatingIP()
	if err := floating.Remove(s.layout, address); err != nil || !address.IsValid() {
		return err
	}

	nodes := informer.Nodes(shared)
	servers := func() []floating.Server { return s.otherServers(nodes.Lister()) }
	loop := floating.New(floating.Config{
		Layout: s.layout, Cluster: s.cluster.ID, Node: s.cluster.Node,
		Address: address, Bind: s.config.Bound(), APIPort: uint16(s.cluster.APIPort), Pods: s.cluster.Ranges.Pods(),
		Servers: servers, Fitness: s.newFitness(), Filter: s.network.get().Filter, Announce: s.announceFloatingIP, Log: s.log,
	})
	s.controlPlane.floating.set(loop)

	synced := nodes.Informer().HasSyncedChecker()
	components.Go(func() error {
		if cache.WaitFor(ctx, "", synced) {
			loop.Run(ctx)
		}
		return nil
	})
	return nil
}

// otherServers leaves out the Nodes of servers that a restore or a recovery has removed from etcd.
func (s *system) otherServers(nodes corelisters.NodeLister) (servers []floating.Server) {
	members := s.controlPlane.etcd.get().Members()
	all, _ := nodes.List(labels.Everything()) // an in-memory lister never fails
	for _, n := range all {
		_, isServer := n.Labels[nodemeta.ControlPlaneRole]
		if isServer && n.Name != s.cluster.Node && (s.cluster.Etcd != nil || slices.Contains(members, n.Name)) {
			servers = append(servers, floating.Server{Name: n.Name, Addrs: nodemeta.HostAddressesOf(n)})
		}
	}
	slices.SortFunc(servers, func(a, b floating.Server) int { return strings.Compare(a.Name, b.Name) })
	return servers
}

// newFitness returns a function for one goroutine.
func (s *system) newFitness() func() floating.Fitness {
	var connected time.Time
	return func() floating.Fitness {
		hasLeader := s.controlPlane.etcd.get().Connected().Err() == nil
		if hasLeader {
			connected = time.Now()
		}

		switch ready, _ := s.progress.Get(); {
		case s.network.get().CutOff() || (!hasLeader && s.lostOtherServers()):
			return floating.CutOff
		case !ready || time.Since(connected) > electionGrace:
			return floating.Waiting
		}
		return floating.Serving
	}
}

// lostOtherServers reports whether all other members of etcd are silent, although agents may respond.
func (s *system) lostOtherServers() bool {
	view, _ := s.network.get().Liveness().View()
	members := s.controlPlane.etcd.get().Members()
	responds := func(name string) bool { return name != s.cluster.Node && !view.Silent(name) }
	return len(members) > 1 && !slices.ContainsFunc(members, responds)
}

// announceFloatingIP lets load balancers list the address in their status.
func (s *system) announceFloatingIP(usable bool) (done bool) {
	k := s.node.kubelet.get()
	if k == nil {
		return false
	}

	value := ""
	if usable {
		value = s.floatingIP().String()
	}
	k.Registrar.Annotate(nodemeta.FloatingIP, value)
	return true
}

func (s *system) floatingStatus() *control.FloatingIP {
	loop := s.controlPlane.floating.get()
	if loop == nil {
		return nil
	}
	status := loop.Status()
	result := &control.FloatingIP{Address: s.floatingIP().String(), Holder: status.Holder}
	if status.Problem != nil {
		result.Problem = datadir.Reader(s.layout.Data).Render(status.Problem)
	}
	return result
}
