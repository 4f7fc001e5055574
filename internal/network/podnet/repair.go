package podnet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/sys/pace"
)

// repairPause is the minimum interval between repairs. It is needed because every pod deletion removes a route, which
// triggers a repair.
const repairPause = time.Second

// Run restores addresses, routes and IP forwarding that other processes remove, until ctx is canceled. systemd-networkd
// and similar daemons delete unknown addresses and routes from every link that their configuration matches, and `sysctl
// --system` may disable forwarding.
func (n *Network) Run(ctx context.Context, log *slog.Logger) error {
	removals, err := watchRemovals(ctx)
	if err != nil {
		return err
	}
	links := map[int]bool{everyLink: true}
	for {
		var retry <-chan time.Time
		restored, err := n.repair(links)
		if err != nil {
			log.Warn("Failed to repair the pod network", "err", err)
			retry = time.After(10 * repairPause)
		}
		if restored > 0 {
			log.Info("Restored pod routes that another process had removed", "pods", restored)
		}
		if !pace.Sleep(ctx, repairPause) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-retry:
			links[everyLink] = true
		case removed, ok := <-removals:
			if !ok {
				return removalsEnded(ctx)
			}
			links = removed
			links[everyLink] = links[everyLink] || err != nil
		}
	}
}

// repair restores the bridge that holds the node's addresses, and any missing pod routes. links are those that have lost
// something. It returns how many pods' routes it restored.
func (n *Network) repair(links map[int]bool) (restored int, err error) {
	routes, err := n.listRoutes()
	if err != nil {
		return 0, err
	}
	bridge, err := netlink.LinkByName(nodeLinkName(n.config.ClusterID))
	// A link that goes down loses its IPv4 routes without a notification.
	usesBridge := func(r netlink.Route) bool { return r.LinkIndex == bridge.Attrs().Index && r.Src != nil }
	if err != nil || links[everyLink] || links[bridge.Attrs().Index] || !slices.ContainsFunc(routes, usesBridge) {
		if err := addNodeLink(n.current()); err != nil {
			return 0, err
		}
	}

	var failed []error
	for _, id := range n.podsWithoutRoute(routes) {
		done, err := n.restoreRoutes(id)
		if err != nil {
			failed = append(failed, err)
		}
		if done {
			restored++
		}
	}
	return restored, errors.Join(failed...)
}

// listRoutes returns the main table's routes of the cluster's address families.
func (n *Network) listRoutes() (all []netlink.Route, _ error) {
	for _, s := range n.config.Subnets {
		routes, err := netdump.Consistent(func() ([]netlink.Route, error) { return netlink.RouteList(nil, int(s.family().Table)) })
		if err != nil {
			return nil, fmt.Errorf("list routes: %w", err)
		}
		all = append(all, routes...)
	}
	return all, nil
}

// podsWithoutRoute returns the sandboxes that lack a route, including any that are being attached or detached.
func (n *Network) podsWithoutRoute(routes []netlink.Route) (ids []string) {
	routed := map[string]bool{}
	for _, r := range routes {
		if r.Dst != nil {
			routed[r.Dst.String()] = true
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, a := range n.pods {
		for _, addr := range a.addrs() {
			if !routed[hostNet(addr).String()] {
				ids = append(ids, id)
				break
			}
		}
	}
	return ids
}

// restoreRoutes restores a pod's routes. It returns false if the pod or its link is gone, or if no route was missing
// after all because a concurrent Attach has added it.
func (n *Network) restoreRoutes(sandboxID string) (bool, error) {
	defer n.lock(sandboxID)()
	n.mu.Lock()
	a, ok := n.pods[sandboxID]
	n.mu.Unlock()
	if !ok {
		return false, nil
	}
	link, err := netlink.LinkByName(a.Link)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	missing := slices.ContainsFunc(a.addrs(), func(addr netip.Addr) bool {
		routes, err := netlink.RouteGet(addr.AsSlice())
		return err != nil || len(routes) == 0 || routes[0].LinkIndex != link.Attrs().Index
	})
	err = configureHostEnd(link, a, n.NodeAddrs())
	return missing && err == nil, err
}
