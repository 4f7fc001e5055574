package cli

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/network/floating"
	"github.com/proa-project/proa/internal/sys/printable"
)

// holderTimeout is how long `up` waits for a server to take the floating IP.
const holderTimeout = 5 * time.Second

// checkFloatingIP checks an address that differs from the previous one. An unchanged one must not keep a server from
// starting, as after a restore on another network.
func checkFloatingIP(ctx context.Context, previous netip.Addr, c config.Config) error {
	address := c.FloatingIP
	if !address.IsValid() || address == previous {
		return nil
	}

	cluster := config.PeekCluster(c.Layout)
	ranges := slices.Concat(cluster.Ranges.All(), c.ClusterCIDRs, c.ServiceCIDRs)
	if i := slices.IndexFunc(ranges, func(r netip.Prefix) bool { return r.Contains(address) }); i >= 0 {
		return fmt.Errorf("--floating-ip %s: it is in the cluster's own range %s: choose an address in the servers' subnet", address, ranges[i])
	}
	if cluster.Server != "" {
		return fmt.Errorf("this host is a node of the cluster at %s: set --floating-ip on one of its servers", cluster.Server)
	}
	if err := floating.Check(ctx, c.Layout, cluster.ID, address, c.Bound(), addressOwners(ctx, c.Layout)); err != nil {
		return fmt.Errorf("--floating-ip %s: %w", address, err)
	}
	return nil
}

// addressOwners returns the node of each address of the cluster's hosts, or nil if no API server responds.
func addressOwners(ctx context.Context, l layout.Layout) map[netip.Addr]string {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	access, err := connect.Local(ctx, l)
	if err != nil || access.API == nil {
		return nil
	}
	nodes, err := access.API.CoreV1().Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return nil
	}

	owners := map[netip.Addr]string{}
	for _, n := range nodes.Items {
		for _, addr := range nodemeta.HostAddressesOf(&n) {
			owners[addr] = n.Name
		}
	}
	return owners
}

// floatingURL returns the URL of the local API server with the floating IP as its host, or "" if clients should not use one.
func floatingURL(ctx context.Context, l layout.Layout, local string) string {
	status, err := control.Dial(l.Control()).BriefStatus(ctx)
	if err != nil {
		return ""
	}
	return urlAt(status.FloatingIP, local)
}

func urlAt(ip *control.FloatingIP, local string) string {
	u, err := url.Parse(local)
	if err != nil || ip == nil || ip.Problem != "" {
		return ""
	}
	u.Host = net.JoinHostPort(ip.Address, u.Port())
	return u.String()
}

// floatingText describes the floating IP in the status.
func floatingText(ip *control.FloatingIP) string {
	switch {
	case ip == nil:
		return ""
	case ip.Problem != "":
		return ip.Address + " cannot be on this server: " + ip.Problem
	case ip.Holder == "":
		return ip.Address + " is on no server that this one reaches; taking it needs more than half of the servers"
	}
	return ip.Address + " is on " + ip.Holder
}

// reportFloatingIP returns once the floating IP responds, so that the next command can use it.
func (s *nodeStart) reportFloatingIP(ctx context.Context) {
	status := s.status
	if status.FloatingIP == nil {
		return
	}
	_ = wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, holderTimeout, true, func(ctx context.Context) (bool, error) {
		if latest, err := control.Dial(s.Layout.Control()).BriefStatus(ctx); err == nil && latest.FloatingIP != nil {
			status = latest
		}
		return status.FloatingIP.Holder != "" || status.FloatingIP.Problem != "", nil
	}) // the text reports a timeout

	if status.FloatingIP.Holder == "" {
		fmt.Fprintln(s.progress, "Warning: the floating IP", printable.Inert(floatingText(status.FloatingIP)))
		return
	}
	fmt.Fprintln(s.out, "the API server is also at", urlAt(status.FloatingIP, status.APIServer))
	if !config.PeekCluster(s.Layout).PublicLoadBalancers() {
		fmt.Fprintln(s.progress,
			"To serve LoadBalancer Services and Ingresses at the floating IP too, set --load-balancers public on every server")
	}
}
