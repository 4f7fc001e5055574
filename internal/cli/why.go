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
		Short: "Say what a pod does, what it waits for, and what would make it go on",
		Long: `Say what a pod does, what holds it up and since when, what would make it go on,
and its last decisions with their reasons. It also works for a pod that has no
node, and for one that is gone: those are remembered for an hour. A pod of another
namespace may be named NAMESPACE/POD.

With --from and --to, say which network policies allow or deny a connection. Either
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
			answers, err := why.Pod(cmd.Context(), access, namespace, args[0])
			if err != nil {
				return err
			}
			if format == asJSON {
				return writeJSON(cmd.OutOrStdout(), answers)
			}
			for _, a := range answers {
				a.Why(cmd.OutOrStdout(), terminalStyle(), time.Now(), limitUnless(all, recentDecisions))
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVarP(&namespace, "namespace", "n", metav1.NamespaceDefault, "namespace of the pod")
	outputFlag(cmd, &format)
	kubeconfigFlag(cmd, &kubeconfig)
	f.BoolVarP(&all, "all", "a", false, "show every decision that is kept")
	f.StringVar(&from, "from", "", "pod or address that a connection comes from")
	f.StringVar(&to, "to", "", "pod or address that it goes to, with the port")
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
