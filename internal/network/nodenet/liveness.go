package nodenet

import (
	"cmp"
	"context"
	"maps"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/network/conntrack"
	"github.com/proa-project/proa/internal/network/liveness"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/sys/pace"
)

// In a cluster that is too large to watch all peers closely, the node counts its connections every busyPeriod. On a host
// with many connections, it pauses busyPace times as long as that took.
const (
	busyPeriod = 10 * time.Second
	busyPace   = 200
)

// Liveness returns the monitor that tells which other nodes respond.
func (n *Network) Liveness() *liveness.Monitor { return n.liveness }

// CutOff reports whether this node has lost all other hosts.
func (n *Network) CutOff() bool {
	view, _ := n.liveness.View()
	return view.CutOff
}

// standingFollower gives the liveness monitor its peers, and passes its findings to the proxy and to this node's Node.
type standingFollower struct {
	*Network
	announce func(annotation, value string)
	changed  chan struct{}
	routed   atomic.Pointer[map[string]podnet.Peer] // nil until the Nodes are known
	busy     atomic.Pointer[[]string]
}

// followStandings returns the callback for podnet.PeersConfig.Routed.
func (n *Network) followStandings(ctx context.Context, components *errgroup.Group, c PeersConfig) (func(map[string]podnet.Peer), error) {
	f := &standingFollower{Network: n, announce: c.Announce, changed: make(chan struct{}, 1)}
	f.busy.Store(new([]string))
	notify := func(any) { pace.Wake(f.changed) }
	_, err := informer.Nodes(c.Informers).Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		DeleteFunc: notify,
		UpdateFunc: func(old, current any) {
			before, now := old.(*v1.Node), current.(*v1.Node)
			if standing.Matters(before, now) || before.Status.DaemonEndpoints != now.Status.DaemonEndpoints {
				notify(now)
			}
		},
	})
	if err != nil {
		return nil, err
	}

	components.Go(func() error { f.run(ctx); return nil })
	components.Go(func() error { f.followTraffic(ctx); return nil })
	return func(routed map[string]podnet.Peer) {
		f.routed.Store(&routed)
		notify(nil)
	}, nil
}

func (f *standingFollower) run(ctx context.Context) {
	var peers []liveness.Peer
	var accused []string
	reported := f.firstReport
	for {
		view, viewChanged := f.liveness.View()
		f.proxy.SetStandings(withStopping(view.Lost, peers), slices.Contains(accused, f.cfg.Cluster.Node))
		if report := view.Report.String(); report != reported {
			reported = report
			f.announce(standing.ReportAnnotation, report)
		}

		select {
		case <-ctx.Done():
			return
		case <-viewChanged:
		case <-f.changed:
			routed := f.routed.Load()
			if routed == nil {
				continue
			}
			nodes, _ := f.nodes.List(labels.Everything()) // an in-memory lister never fails
			if now := livenessPeers(f.cfg, nodes, *routed); peers == nil || !reflect.DeepEqual(now, peers) {
				peers = now
				f.liveness.SetPeers(peers)
			}
			accused = standing.Accused(nodes)
			f.liveness.SetInterests(liveness.Interests{Accused: accused, Busy: *f.busy.Load()})
		}
	}
}

// livenessPeers returns the nodes to probe, sorted by name. They are those with a route, whose pod CIDRs are validated.
func livenessPeers(c Config, nodes []*v1.Node, routed map[string]podnet.Peer) []liveness.Peer {
	peers := []liveness.Peer{}
	for _, n := range nodes {
		route, isRouted := routed[n.Name]
		port := n.Status.DaemonEndpoints.KubeletEndpoint.Port
		if !isRouted || port <= 0 || port > math.MaxUint16 {
			continue
		}

		_, isServer := n.Labels[nodemeta.ControlPlaneRole]
		p := liveness.Peer{
			Name: n.Name, At: netip.AddrPortFrom(route.Pods.Addr().Next(), uint16(port)),
			Vital: isServer && !c.Agent, SameHost: route.MayShareHost(), Stopping: standing.IsStopping(n),
		}
		for _, pods := range route.Ranges() {
			if !c.BuiltInIPAM { // a plugin may give the other addresses to any node's pods
				pods = netip.PrefixFrom(pods.Addr().Next(), pods.Addr().BitLen())
			}
			p.Ranges = append(p.Ranges, pods)
		}
		peers = append(peers, p)
	}
	slices.SortFunc(peers, func(a, b liveness.Peer) int { return cmp.Compare(a.Name, b.Name) })
	return peers
}

// withStopping adds the peers that have announced their stop. That is the only word of another node that this node's
// rules go by, and it concerns only that node's endpoints.
func withStopping(lost standing.Table, peers []liveness.Peer) standing.Table {
	all := maps.Clone(lost)
	for _, p := range peers {
		if p.Stopping && all[p.Name].Standing < standing.Stopping {
			all[p.Name] = standing.Entry{Standing: standing.Stopping, Ranges: p.Ranges}
		}
	}
	return all
}

// followTraffic keeps the list of busy peers up to date.
func (f *standingFollower) followTraffic(ctx context.Context) {
	for pause := busyPeriod; pace.Sleep(ctx, pause); {
		routed := f.routed.Load()
		if routed == nil || len(*routed) <= liveness.MaxWatched {
			continue
		}

		began := time.Now()
		connections, err := conntrack.CountByEndpoint()
		if err != nil {
			f.cfg.Log.Warn("Failed to count the connections to other nodes", "err", err)
			continue
		}
		if busy := busiest(connections, *routed); !slices.Equal(busy, *f.busy.Swap(&busy)) {
			pace.Wake(f.changed)
		}
		pause = max(busyPeriod, busyPace*time.Since(began))
	}
}

// busiest returns the nodes whose pod CIDRs get the most connections.
func busiest(connections map[netip.Addr]int, routed map[string]podnet.Peer) []string {
	owners := map[netip.Prefix]string{}
	lengths := map[int]bool{}
	for name, peer := range routed {
		for _, pods := range peer.Ranges() {
			owners[pods] = name
			lengths[pods.Bits()] = true
		}
	}

	totals := map[string]int{}
	for addr, count := range connections {
		for bits := range lengths {
			if pods, err := addr.Prefix(bits); err == nil && owners[pods] != "" {
				totals[owners[pods]] += count
			}
		}
	}
	names := slices.SortedFunc(maps.Keys(totals), func(a, b string) int { return cmp.Or(totals[b]-totals[a], cmp.Compare(a, b)) })
	return names[:min(len(names), liveness.MaxWatched)]
}
