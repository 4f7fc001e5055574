package doctor

import (
	"context"
	"errors"
	"os"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/layout"
)

// ConfigFor returns the configuration of the checks for a cluster. If its node is running, the pod network and the
// node's own problems are checked too.
func ConfigFor(ctx context.Context, l layout.Layout) Config {
	c := Config{DataDir: l.Data, Exists: l.HoldsCluster()}
	server := control.Dial(l.Control())
	if status, err := server.Status(ctx); err == nil && status.Ready {
		c.KubeletPaths = status.KubeletPathsProblem
		c.CRISocket = status.CRISocketProblem
		c.CNI = status.CNIProblems
		c.PodNetwork = func() error { return server.CheckPodNetwork(ctx) }
		c.Node = func() error {
			if status.Problem == "" {
				return nil
			}
			return errors.New(status.Problem)
		}
	}
	return c
}

// reportedChecks returns a failing check for each warning of the running node.
func reportedChecks(c Config) (checks []Check) {
	add := func(problem string, check Check) {
		if problem != "" {
			check.Try = func() error { return errors.New(problem) }
			checks = append(checks, check)
		}
	}

	add(c.KubeletPaths, Check{
		Name: "host paths", Remedy: "Uninstall the other Kubernetes, and restart proa",
		Without: "log collectors, CSI drivers and device plugins do not find this node's files",
	})
	add(c.CRISocket, Check{
		Name: "CRI socket", Remedy: "Remove the cause, and restart proa",
		Without: "crictl and monitoring agents do not find the container runtime",
	})
	for _, problem := range c.CNI {
		add(problem, Check{
			Name: "CNI plugins", Remedy: "Remove the cause, and restart proa",
			Without: "pods may fail to start, or bypass a service mesh or NetworkPolicies",
		})
	}
	return checks
}

// ChecksFor returns the rootless or the regular checks, depending on the user and the data directory.
func ChecksFor(ctx context.Context, l layout.Layout) []Check {
	if os.Geteuid() != 0 && l.Data != layout.DefaultData {
		return RootlessChecks(0)
	}
	return Checks(ConfigFor(ctx, l))
}
