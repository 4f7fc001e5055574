package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/sys/printable"
)

func (s *nodeStart) reportNode(context.Context) error {
	if problem := s.status.KubeletPathsProblem; problem != "" {
		fmt.Fprintln(s.progress, "Warning: log collectors, CSI drivers and device plugins will not find this node's files, because",
			printable.Inert(problem))
	}
	if s.status.EncryptionWarning != "" && s.Join.Server != "" { // afterwards, `proa status` shows it
		fmt.Fprintln(s.progress, "Warning:", printable.Inert(s.status.EncryptionWarning))
	}
	if !s.PrintsKubeconfig() {
		printReady(s.out, s.status, s.began)
	}
	return nil
}

func printReady(out io.Writer, status control.Status, began time.Time) {
	subject, ready := "node "+status.Node, "Ready"
	if status.APIOnly {
		subject, ready = "the API server", "ready"
	}
	if status.Problem != "" {
		fmt.Fprintf(out, "%s is running, but %s\n", subject, printable.Inert(status.Problem))
	} else {
		fmt.Fprintf(out, "%s is %s after %.1f s\n", subject, ready, time.Since(began).Seconds())
	}
}

// reportAccess tells the user who can reach the cluster, and where its servers are.
func (s *nodeStart) reportAccess(ctx context.Context) error {
	if s.PrintsKubeconfig() {
		return nil
	}
	s.reportFloatingIP(ctx)
	printIngress(ctx, s.out, s.progress, s.Config)
	if cluster := config.PeekCluster(s.Layout); cluster.Server == "" && cluster.PublicLoadBalancers() { // perhaps without a flag
		fmt.Fprintln(s.progress,
			"LoadBalancer Services are public: `proa status` lists the exposed ports, and --load-balancers private closes them")
	}

	status := s.status
	if s.Join.Server != "" && len(status.Servers) > 0 {
		others := slices.DeleteFunc(slices.Clone(status.Servers), func(name string) bool { return name == status.Node })
		fmt.Fprintln(s.out, "it is also a server of the cluster, alongside", strings.Join(others, ", "))
	}
	if len(status.Servers) == 2 && status.Quorum == 2 {
		fmt.Fprintln(s.progress, "The cluster has two servers.", strings.ToUpper(twoServers[:1])+twoServers[1:])
	}
	if status.Kubeconfig == "" {
		fmt.Fprintln(s.out, "its cluster's server is", status.APIServer)
	}
	return nil
}
