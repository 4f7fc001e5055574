package host

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/proa-project/proa/internal/cluster/isolation/container"
	"github.com/proa-project/proa/internal/cluster/isolation/rootless"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// foreignRanges returns what a new cluster avoids although it sees no route there, and no listed cluster has it.
func foreignRanges() ([]netip.Prefix, error) {
	ofRoutedClusters := slices.Concat(cidrs.Foreign(true), config.CustomaryPods)
	switch {
	case rootless.Inside():
		routed, err := rootless.HostRanges()
		return append(routed, ofRoutedClusters...), err
	case os.Getenv(container.Env) != "":
		return ofRoutedClusters, nil
	}
	return cidrs.Foreign(false), nil
}

// reachable returns the ranges by which the host reaches a cluster.
func reachable(c config.Cluster) []netip.Prefix {
	if c.InNamespaces() {
		return c.Ranges.Pods()
	}
	return c.Ranges.All()
}

// checkRequestedRanges rejects a new cluster that would report the same addresses as another one, if only one of the two
// is in the host's network. Two that are never run at the same time, and the host reaches neither of two that are not.
func checkRequestedRanges(list string, c config.Config) error {
	if fspath.Exists(c.Layout.Cluster()) {
		return nil
	}
	for dir, other := range listedClusters(list) {
		for _, wanted := range slices.Concat(c.ClusterCIDRs, c.ServiceCIDRs) {
			differs := other.InNamespaces() != (c.Plan.Placement == plan.Namespaces)
			if differs && slices.ContainsFunc(other.Ranges.All(), wanted.Overlaps) {
				return fmt.Errorf("the cluster in %s has addresses in %s: choose another --cluster-cidr or --service-cidr", dir, wanted)
			}
		}
	}
	return nil
}

// CheckRestoredRanges applies the rule of checkRequestedRanges to a staged cluster that is new to the data directory.
func CheckRestoredRanges(l, staging layout.Layout) error {
	return checkRestoredRanges(clustersDir, l, config.PeekCluster(staging))
}

func checkRestoredRanges(list string, l layout.Layout, restored config.Cluster) error {
	dirs := listed(list)
	if fspath.Exists(l.Cluster()) || slices.Contains(dirs, l.Data) {
		return nil
	}
	for _, dir := range dirs {
		other := config.PeekCluster(layout.Layout{Data: dir})
		for _, wanted := range restored.Ranges.All() {
			if other.InNamespaces() != restored.InNamespaces() && slices.ContainsFunc(other.Ranges.All(), wanted.Overlaps) {
				return fmt.Errorf("the cluster in %s has addresses in %s, as the backup does: "+
					"purge that cluster, or create a copy with other addresses by `proa up --name NAME --from FILE`", dir, wanted)
			}
		}
	}
	return nil
}

// TakenRanges is what a copy's ranges must stay clear of.
type TakenRanges struct {
	Reachable []netip.Prefix // lead from the host to something else
	Listed    []netip.Prefix // belong to other clusters, reachable or not
}

// reservationFile stands in for the cluster.json of a copy that is still being made, or moved to other ranges.
func reservationFile(l layout.Layout) string { return filepath.Join(l.Node(), "reserved-ranges.json") }

// Reserved returns a copy as ReserveRanges has last left it, or the zero value.
func Reserved(l layout.Layout) config.Cluster {
	c, _ := config.ReadCluster(reservationFile(l))
	return c
}

// ReserveRanges adds a copy to the host's list of clusters, with the ranges that choose returns. No other cluster chooses
// meanwhile.
func ReserveRanges(l layout.Layout, choose func(TakenRanges) (config.Cluster, error)) error {
	unlock, err := lockList(clustersDir)
	if err != nil {
		return err
	}
	defer unlock()

	routed, err := netdump.RoutedRanges(true)
	if err != nil {
		return err
	}
	foreign, err := foreignRanges()
	if err != nil {
		return err
	}
	taken := TakenRanges{Reachable: slices.Concat(routed, foreign)}
	for dir, other := range listedClusters(clustersDir) {
		if dir != l.Data {
			taken.Reachable = append(taken.Reachable, reachable(other)...)
			taken.Listed = append(taken.Listed, other.Ranges.All()...)
		}
	}

	chosen, err := choose(taken)
	if err != nil {
		return err
	}
	if err := chosen.Save(reservationFile(l)); err != nil {
		return err
	}
	return addToList(clustersDir, l)
}

// CurrentServiceIPs returns where a copy has the Services that its templates have at the given addresses, which may come from
// an inherited setting. Other addresses stay as they are.
func CurrentServiceIPs(c config.Cluster, addrs []string) (current []string) {
	moves := cidrs.Moves{}
	for _, from := range c.FormerRanges {
		if to := cidrs.InFamily(c.Ranges.Services(), from.Addr()); to.Bits() == from.Bits() {
			moves[from] = to
		}
	}
	for _, addr := range addrs {
		current = append(current, moves.Text(addr))
	}
	return current
}
