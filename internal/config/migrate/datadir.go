package migrate

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/proa-project/proa/internal/sys/account"
	"github.com/proa-project/proa/internal/sys/trust"
)

// UnmarkedDirectory reports whether proa has used a data directory that has no marker, judging by its link to the run
// directory or by the content of its cluster.json. The paths are those of the releases without a marker.
func UnmarkedDirectory(data string, clusterJSON []byte) bool {
	if target, err := os.Readlink(filepath.Join(data, "run")); err == nil {
		parent := filepath.Dir(target)
		_, err := strconv.ParseUint(filepath.Base(target), 16, 32)
		if err == nil && (parent == "/run/proa" || filepath.Base(parent) == "sockets") {
			return true
		}
	}
	var cluster struct {
		Node   string
		Ranges json.RawMessage
	}
	return json.Unmarshal(clusterJSON, &cluster) == nil && cluster.Node != "" && cluster.Ranges != nil
}

// UnlistedUsers returns who has started a cluster whose marker lists no users: each of them has it in a kubeconfig in
// their home directory. The argument is the content of kubeconfig-files.json, which only root may have written.
func UnlistedUsers(kubeconfigFiles []byte) (users trust.Users) {
	var paths []string
	if json.Unmarshal(kubeconfigFiles, &paths) != nil {
		return nil
	}
	for _, path := range paths {
		info, err := os.Lstat(path)
		if err != nil {
			continue
		}
		if u, err := account.ByID(strconv.Itoa(trust.Owner(info))); err == nil && u.HomeDir != "" && strings.HasPrefix(path, u.HomeDir+"/") {
			users = append(users, trust.Owner(info))
		}
	}
	return users
}

// ClusterWithoutID reports whether a cluster has run although cluster.json has no ID. Its kubeconfig is written only
// after its state exists.
func ClusterWithoutID(kubeconfig string) bool {
	_, err := os.Stat(kubeconfig)
	return err == nil
}

// SharedRanges reports whether a cluster is a copy that still has its template's ranges, given those fields of cluster.json.
func SharedRanges(template string, ownRanges bool) bool { return template != "" && !ownRanges }
