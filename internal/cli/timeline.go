package cli

import (
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cli/terminal"
	"github.com/proa-project/proa/internal/diagnose/why"
	"github.com/proa-project/proa/internal/diagnose/why/explain"
)

func (h onHost) timeline(cmd *cobra.Command, args []string) error {
	access, err := openAccess(cmd.Context(), h.find, h.Kubeconfig)
	if err != nil {
		return err
	}
	reports, err := why.Pod(cmd.Context(), access, h.Namespace, args[0])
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
		return fmt.Errorf("pod %s/%s has no activity on a node yet; `proa why %[2]s -n %[1]s` shows why", h.Namespace, reports[0].Pod.Name)
	}
	return nil
}
