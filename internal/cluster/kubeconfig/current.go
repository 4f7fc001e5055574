package kubeconfig

import (
	"cmp"
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/proa-project/proa/internal/sys/order"
)

// mark is the content of proa's kubeconfig extension.
type mark struct {
	DataDir string `json:"data-dir"`
}

// Mark records the data directory in a cluster entry, as Add does.
func Mark(cluster *clientcmdapi.Cluster, dataDir string) error {
	raw, err := json.Marshal(mark{dataDir})
	cluster.Extensions = map[string]runtime.Object{extension: &runtime.Unknown{Raw: raw, ContentType: runtime.ContentTypeJSON}}
	return err
}

// Entry describes a kubeconfig context. The credential fields are always empty, and DataDir is set only if proa wrote
// the context.
type Entry struct {
	Access
	Context string
	Current bool
}

// Entries returns the contexts of the files, merged as kubectl does, with the current one first. It skips files that cannot be read.
func Entries(paths []string) (entries []Entry) {
	config, _ := (&clientcmd.ClientConfigLoadingRules{Precedence: paths}).Load() // on error, the result still includes the readable files
	if config == nil {
		return nil
	}
	for name, context := range config.Contexts {
		cluster := config.Clusters[context.Cluster]
		if cluster == nil {
			continue
		}
		var m mark
		if e, ok := cluster.Extensions[extension].(*runtime.Unknown); ok {
			_ = json.Unmarshal(e.Raw, &m) // an extension that does not parse was not written by proa
		}
		access := Access{DataDir: m.DataDir, Server: cluster.Server, CA: cluster.CertificateAuthorityData}
		entries = append(entries, Entry{access, name, name == config.CurrentContext})
	}
	slices.SortFunc(entries, func(a, b Entry) int {
		return cmp.Or(order.TrueFirst(a.Current, b.Current), cmp.Compare(a.Context, b.Context))
	})
	return entries
}
