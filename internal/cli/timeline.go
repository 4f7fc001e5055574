package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/diagnose/explain"
	"github.com/proa-project/proa/internal/diagnose/why"
)

func newTimeline(findCluster clusterFinder) *cobra.Command {
	var namespace, kubeconfig string
	var all bool
	var width int
	cmd := &cobra.Command{
		Use:   "timeline POD",
		Short: "Chart a pod's lifecycle",
		Long: `Chart the pulls, starts, hooks, probes and restarts of a pod and its containers. The
time axis is stretched around events, so short steps stay visible in a long-running
pod. Deleted pods are remembered for an hour.

Colour is disabled if the output is not a terminal or NO_COLOR is set. Without a
UTF-8 locale, the chart is drawn in ASCII.`,
		Example: `  proa timeline web
  proa timeline web -n shop --all`,
		Annotations: declare(reads, needsCredentials, takesPod),
		Args:        cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			access, err := openAccess(cmd.Context(), findCluster, kubeconfig)
			if err != nil {
				return err
			}
			reports, err := why.Pod(cmd.Context(), access, namespace, args[0])
			if err != nil {
				return err
			}
			style := terminalStyle()
			if width > 0 {
				style.Width = width
			}
			shown := false
			for _, a := range reports {
				if a.Explanation != nil {
					a.Timeline(cmd.OutOrStdout(), style, time.Now(), limitUnless(all, explain.SpansShown))
					shown = true
				}
			}
			if !shown {
				return fmt.Errorf("pod %s/%s has no activity on a node yet; `proa why %[2]s -n %[1]s` shows why", namespace, reports[0].Pod.Name)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVarP(&namespace, "namespace", "n", metav1.NamespaceDefault, "namespace of the pod")
	f.BoolVarP(&all, "all", "a", false, "list every recorded step, not only the first and last ones")
	f.IntVar(&width, "width", 0, "chart width in columns (default: the terminal's width)")
	kubeconfigFlag(cmd, &kubeconfig)
	return cmd
}
