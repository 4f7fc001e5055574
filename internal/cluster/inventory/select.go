package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/cluster/datadir"
)

// Intent is what a command does with a cluster. It determines how the cluster is selected if the user names none.
type Intent int

// The values of an Intent.
const (
	// Change is for commands that change a cluster. They always use the default cluster.
	Change Intent = iota
	// Read is for commands that only read. Unless the default cluster is running, they use the cluster of the current
	// kubeconfig context.
	Read
	// StoreImages is for commands that store images. They select a cluster as Read does, with two exceptions that keep
	// an image from silently going to a store that no pod uses. They always follow a current context that points to an
	// ephemeral cluster. And they fail instead of falling back to a stopped default cluster while other clusters are
	// running.
	StoreImages
	// Destroy is for commands that discard data. Like Change, it selects the default cluster. The command is rejected
	// if that cluster exists but `proa status` would show a different one, because the user may mean the other cluster.
	Destroy
)

// Select returns the data directory for a command that names no cluster, or "" for the default one. If other clusters
// exist, the notice tells the user which one is used.
func Select(clusters []Cluster, intent Intent) (dataDir, notice string, err error) {
	isDefault := func(c Cluster) bool { return c.Name == datadir.DefaultName }
	others := slices.DeleteFunc(slices.Clone(clusters), isDefault)
	if len(others) == 0 {
		return "", "", nil
	}
	defaultRuns := slices.ContainsFunc(clusters, func(c Cluster) bool { return isDefault(c) && c.Running })
	if i := slices.IndexFunc(others, func(c Cluster) bool { return c.Current }); i >= 0 {
		current := others[i]
		if intent == Destroy && !defaultRuns && slices.ContainsFunc(clusters, isDefault) {
			return "", "", fmt.Errorf("the default cluster is not running, and kubectl's current context is %s: add %s, or --name default", current, current.Flag())
		}
		if (intent == Read || intent == StoreImages) && !defaultRuns || intent == StoreImages && current.Ephemeral {
			return current.DataDir, fmt.Sprintf("Using %s, which is kubectl's current context", current), nil
		}
		return "", fmt.Sprintf("Using the default cluster, but kubectl's current context is %s: for that one, add %s", current, current.Flag()), nil
	}
	running := slices.DeleteFunc(slices.Clone(others), func(c Cluster) bool { return !c.Running })
	defaultIsCurrent := slices.ContainsFunc(clusters, func(c Cluster) bool { return isDefault(c) && c.Current })
	if intent == StoreImages && !defaultRuns && !defaultIsCurrent && len(running) > 0 {
		return "", "", fmt.Errorf("the default cluster is not running, and kubectl's current context is none of this host's clusters (is $KUBECONFIG exported?): add %s, or --cluster default", flags(running))
	}
	return "", "Using the default cluster; for another one, add " + flags(others), nil
}

// flags lists the flags that select the first few clusters.
func flags(clusters []Cluster) string {
	const shown = 3
	var all []string
	for _, c := range clusters[:min(len(clusters), shown)] {
		all = append(all, c.Flag())
	}
	text := strings.Join(all, " or ")
	if len(clusters) > shown {
		text += " (`proa list` shows all)"
	}
	return text
}
