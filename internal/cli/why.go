package cli

import (
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/diagnose/connection"
	"github.com/proa-project/proa/internal/diagnose/why"
)

// recentDecisions is the number of decisions that are shown without --all.
const recentDecisions = 12

func newWhy(findCluster clusterFinder) *cobra.Command {
	var namespace, from, to, kubeconfig string
	var format output
	var all bool
	cmd := &cobra.Command{
		Use:   "why POD | --from POD --to POD[:PORT]",
		Short: "Explain a pod's state or a NetworkPolicy verdict",
		Long: `Explain a pod's state: what it is waiting for and since when, how to fix it, and the
node's recent decisions with their reasons. This also works for unscheduled pods, and
for pods that were deleted within the last hour. POD may be NAMESPACE/NAME.

With --from and --to, show which NetworkPolicies allow or deny a connection. Either
end may be an IP address.`,
		Example: `  proa why web
  proa why shop/web
  proa why --from web --to shop/db:5432
  proa why --from 192.0.2.7 --to web:53/udp`,
		Args: func(cmd *cobra.Command, args []string) error {
			if from != "" || to != "" {
				return cobra.NoArgs(cmd, args)
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			access, err := openAccess(cmd.Context(), findCluster, kubeconfig)
			if err != nil {
				return err
			}
			if from != "" {
				c, err := connection.Explain(cmd.Context(), access, namespace, from, to)
				if err != nil {
					return err
				}
				return printConnection(cmd.OutOrStdout(), c, format)
			}
			reports, err := why.Pod(cmd.Context(), access, namespace, args[0])
			if err != nil {
				return err
			}
			if format == asJSON {
				return writeJSON(cmd.OutOrStdout(), reports)
			}
			for _, a := range reports {
				a.Why(cmd.OutOrStdout(), terminalStyle(), time.Now(), limitUnless(all, recentDecisions))
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVarP(&namespace, "namespace", "n", metav1.NamespaceDefault, "namespace of the pod")
	outputFlag(cmd, &format)
	kubeconfigFlag(cmd, &kubeconfig)
	f.BoolVarP(&all, "all", "a", false, "show all recorded decisions")
	f.StringVar(&from, "from", "", "source of the connection: a pod or IP address")
	f.StringVar(&to, "to", "", "destination of the connection: a pod or IP address, with an optional port")
	cmd.MarkFlagsRequiredTogether("from", "to")
	return cmd
}

func limitUnless(all bool, limit int) int {
	if all {
		return math.MaxInt
	}
	return limit
}

func printConnection(w io.Writer, c *connection.Verdict, format output) error {
	if format == asJSON {
		return writeJSON(w, c)
	}
	c.Print(w)
	return nil
}
