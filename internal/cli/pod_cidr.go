package cli

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"

	"github.com/proa-project/proa/internal/cluster/connect"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/controlplane/controllers/noderange"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/podrange"
)

func newPodCIDR(findCluster clusterFinder) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "pod-cidr",
		Short:   "List or add the ranges from which nodes get pod addresses",
		Example: "  proa pod-cidr add 10.48.0.0/12",
	}
	cmd.AddCommand(newPodCIDRAdd(findCluster), &cobra.Command{
		Use:     "list",
		Short:   "List the cluster's pod ranges and how many nodes use them",
		Example: "  proa pod-cidr list",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := openRanges(cmd.Context(), findCluster)
			if err != nil {
				return err
			}
			return c.print(cmd.Context(), cmd.OutOrStdout())
		},
	})
	return cmd
}

func newPodCIDRAdd(findCluster clusterFinder) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "add CIDR...",
		Short: "Add pod ranges to the running cluster, to make room for more nodes",
		Long: `Add pod ranges to the running cluster. New nodes get their addresses from an added range
once the earlier ranges of its IP family are full. Nothing is restarted.

Run this on a server. Every node first checks that its host has no route into the range.
A range cannot be removed again.`,
		Example: `  proa pod-cidr add 10.48.0.0/12
  proa pod-cidr add 10.48.0.0/12 fd00:10:48::/52    # dual-stack`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var wanted prefixes
			if err := wanted.Set(strings.Join(args, ",")); err != nil {
				return err
			}
			c, err := openRanges(cmd.Context(), findCluster)
			if err != nil {
				return err
			}
			err = retry.RetryOnConflict(retry.DefaultRetry, func() error { return c.add(cmd.Context(), wanted, force) })
			if err != nil {
				return err
			}
			return c.print(cmd.Context(), cmd.OutOrStdout())
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "do not ask the nodes, for example because one is down")
	return cmd
}

// clusterRanges reads and extends the pod CIDRs of a running cluster.
type clusterRanges struct {
	*connect.Cluster
	saved podnet.Ranges
}

func openRanges(ctx context.Context, findCluster clusterFinder) (clusterRanges, error) {
	l, err := findCluster()
	if err != nil {
		return clusterRanges{}, err
	}
	access, err := connect.Local(ctx, l)
	if err != nil {
		return clusterRanges{}, err
	}
	if access.API == nil {
		return clusterRanges{}, connect.NotAServer(access.LocalStatus)
	}
	saved, err := config.ReadCluster(l.Cluster())
	return clusterRanges{access, saved.Ranges}, err
}

func (c clusterRanges) read(ctx context.Context) (*networkingv1.ServiceCIDR, []v1.Node, error) {
	record, err := c.API.NetworkingV1().ServiceCIDRs().Get(ctx, noderange.RecordName, metav1.GetOptions{})
	if err != nil {
		return nil, nil, err
	}
	nodes, err := c.API.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, nil, err
	}
	return record, nodes.Items, nil
}

func (c clusterRanges) add(ctx context.Context, wanted []netip.Prefix, force bool) error {
	record, nodes, err := c.read(ctx)
	if err != nil {
		return err
	}
	services, err := c.API.NetworkingV1().ServiceCIDRs().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	ranges := podrange.Published(c.saved, record)
	for _, r := range wanted {
		if ranges, err = ranges.Add(r); err != nil {
			return err
		}
		if err := checkUnused(r, services.Items, nodes); err != nil {
			return err
		}
	}
	if !force {
		if err := c.askNodes(ctx, nodes, wanted); err != nil {
			return fmt.Errorf("%w\nNothing was added. Choose another range, or make sure that all nodes are running and upgraded; --force skips this check", err)
		}
	}
	metav1.SetMetaDataAnnotation(&record.ObjectMeta, noderange.AddedAnnotation, podnet.Join(ranges.Added))
	_, err = c.API.NetworkingV1().ServiceCIDRs().Update(ctx, record, metav1.UpdateOptions{})
	return err
}

// checkUnused returns an error if the API shows that Services or hosts have addresses in the range.
func checkUnused(r netip.Prefix, services []networkingv1.ServiceCIDR, nodes []v1.Node) error {
	for _, s := range services {
		// Ignore the parse error, because the API server has validated the CIDRs.
		if used, _ := config.ParseRanges(s.Spec.CIDRs); slices.ContainsFunc(used, r.Overlaps) {
			return fmt.Errorf("range %s overlaps the ServiceCIDR %s", r, s.Name)
		}
	}
	for _, n := range nodes {
		if host, err := netip.ParseAddr(n.Annotations[podnet.MachineAnnotation]); err == nil && r.Contains(host) {
			return fmt.Errorf("range %s contains %s, the host address of node %s", r, host, n.Name)
		}
	}
	return nil
}

func (c clusterRanges) askNodes(ctx context.Context, nodes []v1.Node, wanted []netip.Prefix) error {
	var names []string
	for _, n := range nodes {
		if n.Spec.PodCIDR != "" { // nodes without a pod CIDR have not started yet
			names = append(names, n.Name)
		}
	}
	_, errs := connect.OnNodes(names, func(node string) (_ struct{}, err error) {
		ctx, cancel := context.WithTimeout(ctx, connect.Timeout)
		defer cancel()
		for i := 0; i < len(wanted) && err == nil; i++ {
			err = c.Node(node).CheckRange(ctx, wanted[i])
		}
		return struct{}{}, err
	})
	return connect.JoinByNode(names, errs)
}

func (c clusterRanges) print(ctx context.Context, w io.Writer) error {
	record, nodes, err := c.read(ctx)
	if err != nil {
		return err
	}
	t := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	fmt.Fprintln(t, "RANGE\tNODES\tCAPACITY")
	for _, r := range podrange.Published(c.saved, record).Pods() {
		users := 0
		for i := range nodes {
			if slices.ContainsFunc(noderange.RangesOf([]*v1.Node{&nodes[i]}), r.Overlaps) {
				users++
			}
		}
		printRow(t, r.String(), strconv.Itoa(users), strconv.Itoa(1<<(podnet.NodeBits(r, 0)-r.Bits())))
	}
	return t.Flush()
}
