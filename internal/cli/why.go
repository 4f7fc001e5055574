package cli

import (
	"errors"
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/diagnose/connection"
	"github.com/proa-project/proa/internal/diagnose/why"
)

// recentDecisions is the number of the node agent's latest decisions about a pod that are shown without --all.
const recentDecisions = 12

// affectedShown is the number of affected objects per finding that are shown without --all.
const affectedShown = 5

func newWhy(findCluster clusterFinder) *cobra.Command {
	var namespace, from, to, kubeconfig string
	var format output
	var wait time.Duration
	var all, everywhere bool
	cmd := &cobra.Command{
		Use:   "why [POD | KIND[/NAME]] | --from POD --to POD[:PORT]",
		Short: "Explain what is wrong with the cluster or an object",
		Long: `Without arguments, list what is wrong in the cluster, or in one namespace with -n,
grouped by root cause. With KIND/NAME or KIND NAME, follow an object's dependencies to
the cause. Kinds are written as for kubectl; a kind alone covers all its objects.

For a pod, also show the node's recent decisions with their reasons. This works for
pods that were deleted within the last hour, too. POD may be NAMESPACE/NAME.

With --wait, return as soon as nothing is wrong or in progress. If that time passes
first, print the causes and exit with code 1.

With --from and --to, show which NetworkPolicies allow or deny a connection. Either
end may be an IP address.`,
		Example: `  proa why
  proa why deploy/shop
  proa why svc db -n shop
  proa why web
  proa why -n shop --wait 2m
  proa why --from web --to shop/db:5432
  proa why --from 192.0.2.7 --to web:53/udp`,
		Annotations: declare(reads, needsCredentials, takesObject),
		Args: func(cmd *cobra.Command, args []string) error {
			if wait < 0 {
				return errors.New("--wait must not be negative")
			}
			if from != "" || to != "" {
				return cobra.NoArgs(cmd, args)
			}
			return cobra.MaximumNArgs(2)(cmd, args)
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
			q := why.Query{Args: args, Fallback: why.ContextNamespace(kubeconfig)}
			if cmd.Flags().Changed("namespace") && !everywhere {
				q.Namespace = namespace
			}
			if cmd.Flags().Changed("wait") {
				last, err := why.Wait(cmd.Context(), access, q, wait)
				if last == nil {
					return err
				}
				return errors.Join(printResult(cmd.OutOrStdout(), *last, format, all), err)
			}
			answer, err := why.Ask(cmd.Context(), access, q)
			if err != nil {
				return err
			}
			return printResult(cmd.OutOrStdout(), answer, format, all)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&namespace, "namespace", "n", metav1.NamespaceDefault, "namespace of the object, or the only one to check")
	f.BoolVarP(&everywhere, "all-namespaces", "A", false, "check all namespaces, as is the default without a name")
	outputFlag(cmd, &format)
	kubeconfigFlag(cmd, &kubeconfig)
	f.BoolVarP(&all, "all", "a", false, "show all recorded decisions and affected objects")
	f.StringVar(&from, "from", "", "source of the connection: a pod or IP address")
	f.StringVar(&to, "to", "", "destination of the connection: a pod or IP address, with an optional port")
	f.DurationVar(&wait, "wait", 0, "wait up to this long until nothing is wrong or in progress, and fail otherwise")
	cmd.MarkFlagsMutuallyExclusive("wait", "from")
	cmd.MarkFlagsRequiredTogether("from", "to")
	return cmd
}

func printResult(w io.Writer, answer why.Result, format output, all bool) error {
	if format == asJSON {
		return writeJSON(w, answer)
	}
	if answer.Diagnosis != nil {
		answer.Diagnosis.Write(w, terminalStyle(), time.Now(), limitUnless(all, affectedShown))
	}
	for _, report := range answer.Pods {
		report.Why(w, terminalStyle(), time.Now(), limitUnless(all, recentDecisions))
	}
	return nil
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
