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
		Short: "Show a pod's life as a chart",
		Long: `Show what a pod and its containers did, and how long it took, as a chart. The
axis is wide where things happen: the fractions of a second of a start can be seen
in a life of days. Pods that are gone are remembered for an hour.

Colours are left out where the output is no terminal or NO_COLOR is set; in a
terminal without UTF-8 the chart is drawn in ASCII.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			access, err := openAccess(cmd.Context(), findCluster, kubeconfig)
			if err != nil {
				return err
			}
			answers, err := why.Pod(cmd.Context(), access, namespace, args[0])
			if err != nil {
				return err
			}
			style := terminalStyle()
			if width > 0 {
				style.Width = width
			}
			shown := false
			for _, a := range answers {
				if a.Explanation != nil {
					a.Timeline(cmd.OutOrStdout(), style, time.Now(), limitUnless(all, explain.SpansShown))
					shown = true
				}
			}
			if !shown {
				return fmt.Errorf("pod %s/%s has done nothing on a node yet; `proa why %[2]s -n %[1]s` says why", namespace, answers[0].Pod.Name)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVarP(&namespace, "namespace", "n", metav1.NamespaceDefault, "namespace of the pod")
	f.BoolVarP(&all, "all", "a", false, "list everything that is kept, not only its beginning and end")
	f.IntVar(&width, "width", 0, "columns of the chart (default: those of the terminal)")
	kubeconfigFlag(cmd, &kubeconfig)
	return cmd
}
