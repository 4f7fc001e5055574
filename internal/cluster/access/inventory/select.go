package inventory

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config/settings"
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
	// StoreImages is for commands that store images. It is like Read, but avoids storing an image where no pod will use
	// it. If the current context is an ephemeral cluster, that cluster is always selected. Falling back to a stopped
	// default cluster is an error while other clusters are running.
	StoreImages
	// Destroy is for commands that discard data. They use the default cluster. As a safeguard, they fail if the default
	// cluster exists but `proa status` would show another cluster, which the user may have meant.
	Destroy
	// ListImages is for commands that list images. It is like Read, but selects an ephemeral cluster as StoreImages does.
	ListImages
)

// Select returns the data directory for a command that names no cluster, or "" for the default one. If other clusters
// exist, the notice tells the user which one is used.
func Select(clusters []Cluster, intent Intent) (dataDir, notice string, err error) {
	isDefault := func(c Cluster) bool { return c.Name == settings.DefaultClusterName }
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
		images := intent == StoreImages || intent == ListImages
		if (intent == Read || images) && !defaultRuns || images && current.Ephemeral {
			return current.DataDir, fmt.Sprintf("Using %s, which is kubectl's current context", current), nil
		}
		return "", fmt.Sprintf("Using the default cluster, but kubectl's current context is %s: for that one, add %s", current, current.Flag()), nil
	}
	running := slices.DeleteFunc(slices.Clone(others), func(c Cluster) bool { return !c.Running })
	defaultIsCurrent := slices.ContainsFunc(clusters, func(c Cluster) bool { return isDefault(c) && c.Current })
	if intent == StoreImages && !defaultRuns && !defaultIsCurrent && len(running) > 0 {
		return "", "", fmt.Errorf("the default cluster is not running, and kubectl's current context is not a cluster on this host (is $KUBECONFIG exported?): add %s, or --cluster default", flags(running))
	}
	return "", "Using the default cluster; for another one, add " + flags(others), nil
}

// StaleContextNotice returns a notice if the current context is that of a cluster that is gone, such as the ephemeral one
// of an earlier CI step. Otherwise it returns "".
func StaleContextNotice(contexts []kubeconfig.Entry) string {
	for _, c := range contexts {
		if !c.Current || !filepath.IsAbs(c.DataDir) { // the directory of a cluster in a container is CONTAINER:PATH
			continue
		}
		if _, err := os.Stat(c.DataDir); errors.Is(err, fs.ErrNotExist) {
			return fmt.Sprintf("Using the default cluster: kubectl's current context is for %s, which does not exist here", c.DataDir)
		}
	}
	return ""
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
