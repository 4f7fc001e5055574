package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// nodeSelection has the flags by which a command works on other nodes than this machine's.
type nodeSelection struct {
	names      []string
	all        bool
	kubeconfig string
}

func (s *nodeSelection) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&s.names, "node", nil, "nodes of the cluster to work on, instead of this machine's")
	cmd.Flags().BoolVar(&s.all, "all-nodes", false, "work on all nodes of the cluster")
	cmd.MarkFlagsMutuallyExclusive("node", "all-nodes")
	kubeconfigFlag(cmd, &s.kubeconfig)
}

// given reports whether the command is for other nodes.
func (s *nodeSelection) given() bool { return s.all || len(s.names) > 0 || s.kubeconfig != "" }

// several reports whether the command may be for more than one node.
func (s *nodeSelection) several() bool { return s.all || len(s.names) > 1 }

// open returns the access to the selected nodes, and their sorted names.
func (s *nodeSelection) open(ctx context.Context, findCluster clusterFinder) (*clusterAccess, []string, error) {
	if !s.all && len(s.names) == 0 {
		return nil, nil, errors.New("--kubeconfig needs --node or --all-nodes")
	}
	for _, name := range s.names {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			return nil, nil, fmt.Errorf("--node: %q is not the name of a node", name)
		}
	}
	access, err := openAccess(ctx, findCluster, s.kubeconfig)
	if err == nil {
		err = access.requireAPI()
	}
	if err != nil {
		return nil, nil, err
	}
	if !s.all {
		return access, slices.Compact(slices.Sorted(slices.Values(s.names))), nil
	}
	names, err := access.nodeNames(ctx)
	return access, names, err
}

// nodeNames returns the sorted names of all nodes.
func (a *clusterAccess) nodeNames(ctx context.Context) (names []string, err error) {
	nodes, err := a.api.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for i := range nodes.Items {
		names = append(names, nodes.Items[i].Name)
	}
	return names, nil
}

// parallelNodes is how many nodes a command works on at a time.
const parallelNodes = 32

// onNodes calls do for all nodes, also when some fail. It returns a result and an error for each, in the order of the nodes.
func onNodes[T any](nodes []string, do func(node string) (T, error)) ([]T, []error) {
	results, errs := make([]T, len(nodes)), make([]error, len(nodes))
	var g errgroup.Group
	g.SetLimit(parallelNodes)
	for i, node := range nodes {
		g.Go(func() error {
			results[i], errs[i] = do(node)
			if request, ok := errors.AsType[*url.Error](errs[i]); ok {
				errs[i] = request.Err // the URL is none that a user knows
			}
			return nil
		})
	}
	_ = g.Wait() // the errors are in errs
	return results, errs
}

// joinByNode joins the errors of onNodes, each with the name of its node.
func joinByNode(nodes []string, errs []error) error {
	var named []error
	for i, err := range errs {
		if err != nil {
			named = append(named, fmt.Errorf("node %s: %w", nodes[i], err))
		}
	}
	return errors.Join(named...)
}
