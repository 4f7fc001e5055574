package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/cli/terminal"
	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/diagnose/why"
	"github.com/proa-project/proa/internal/diagnose/why/explain"
)

func (h onHost) timeline(cmd *cobra.Command, args []string) error {
	access, namespace, err := h.openForPod(cmd.Context(), cmd)
	if err != nil {
		return err
	}
	reports, err := why.Pod(cmd.Context(), access, namespace, args[0])
	if err != nil {
		return err
	}
	style, spans := terminal.Style(), explain.SpansShown
	if h.All {
		spans = math.MaxInt
	}
	if h.Width > 0 {
		style.Width = h.Width
	}
	shown := false
	for _, a := range reports {
		if a.Explanation != nil {
			a.Timeline(cmd.OutOrStdout(), style, time.Now(), spans)
			shown = true
		}
	}
	if !shown {
		pod := reports[0].Pod
		return fmt.Errorf("pod %s/%s has no activity on a node yet; `proa why %[2]s -n %[1]s` shows why", pod.Namespace, pod.Name)
	}
	return nil
}

// openForPod returns the cluster, and the namespace in which `proa why` would look up a pod's name.
func (h onHost) openForPod(ctx context.Context, cmd *cobra.Command) (*connect.Cluster, string, error) {
	cluster, namespace, err := h.whyConnector(ctx, cmd)(kubeconfig.Source{File: h.Kubeconfig})
	return cluster, cmp.Or(h.Namespace, namespace, metav1.NamespaceDefault), err
}
