package kind

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/proa-project/proa/internal/kind/translate"
)

const (
	// extension marks proa's entries in a kubeconfig. It lets `proa why` follow the context, and protects those of kind itself.
	extension = "proa"
	// lockTimeout bounds the wait for another process that edits a kubeconfig.
	lockTimeout = 10 * time.Second
)

func internalFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("internal", false, "use the address at which pods, also of other kind clusters, reach the API server")
}

func (h Host) newGetKubeconfig() *cobra.Command {
	cmd := &cobra.Command{Use: "kubeconfig", Short: "Print a cluster's kubeconfig", Args: cobra.NoArgs}
	name, internal := nameFlag(cmd, translate.DefaultName), internalFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := h.find(cmd.Context(), *name)
		if err != nil {
			return err
		}
		text, err := c.kubeconfigText(cmd.Context(), *internal)
		if err == nil {
			_, err = h.Out.Write(text)
		}
		return err
	}
	return cmd
}

func (h Host) newExportKubeconfig() *cobra.Command {
	cmd := &cobra.Command{Use: "kubeconfig", Short: "Add a cluster to your kubeconfig as the current context", Args: cobra.NoArgs}
	name, path, internal := nameFlag(cmd, translate.DefaultName), kubeconfigFlag(cmd), internalFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return h.exportKubeconfig(cmd.Context(), *name, *path, *internal)
	}
	return cmd
}

// server returns the API server's address or URL.
func (c *cluster) server(internal bool) string {
	if pods, err := netip.ParsePrefix(strings.Split(c.setting("cluster-cidr"), ",")[0]); err == nil && internal {
		return pods.Addr().Next().String() // the first node's InternalIP
	}
	return cmp.Or(c.setting("api-address"), c.APIServer, "127.0.0.1")
}

// kubeconfig returns an administrator's kubeconfig whose entries have kind's names.
func (c *cluster) kubeconfig(ctx context.Context, internal bool) (*clientcmdapi.Config, error) {
	text, err := output(c.command(ctx, "kubeconfig", "--server", c.server(internal)))
	if err != nil {
		return nil, err
	}
	return c.renamed(text)
}

// renamed returns the current context of a kubeconfig that proa has printed, with kind's names.
func (c *cluster) renamed(text []byte) (*clientcmdapi.Config, error) {
	issued, err := clientcmd.Load(text)
	if err == nil {
		err = clientcmdapi.MinifyConfig(issued) // checks the current context
	}
	if err != nil {
		return nil, err
	}
	current := issued.Contexts[issued.CurrentContext]
	server := issued.Clusters[current.Cluster]
	server.TLSServerName = "" // the certificate has all these addresses, and some clients lack the field
	mark, err := json.Marshal(map[string]string{"data-dir": c.DataDir})
	if server.Extensions[extension] == nil {
		server.Extensions = map[string]runtime.Object{extension: &runtime.Unknown{Raw: mark, ContentType: runtime.ContentTypeJSON}}
	}
	config, name := clientcmdapi.NewConfig(), translate.Prefix+c.kindName
	config.Clusters[name], config.AuthInfos[name] = server, issued.AuthInfos[current.AuthInfo]
	config.Contexts[name], config.CurrentContext = &clientcmdapi.Context{Cluster: name, AuthInfo: name}, name
	return config, err
}

func (c *cluster) kubeconfigText(ctx context.Context, internal bool) ([]byte, error) {
	config, err := c.kubeconfig(ctx, internal)
	if err != nil {
		return nil, err
	}
	return clientcmd.Write(*config)
}

func (h Host) exportKubeconfig(ctx context.Context, name, explicit string, internal bool) error {
	c, err := h.find(ctx, name)
	if err != nil {
		return err
	}
	own, err := c.kubeconfig(ctx, internal)
	if err != nil {
		return err
	}
	return h.addContext(ctx, own, explicit)
}

func (h Host) addContext(ctx context.Context, own *clientcmdapi.Config, explicit string) error {
	err := edit(ctx, kubeconfigFiles(explicit).GetDefaultFilename(), func(config *clientcmdapi.Config) {
		if old := config.Clusters[own.CurrentContext]; old != nil && old.Extensions[extension] == nil {
			h.log("WARNING: replacing the context %s of another cluster; kind's own `kind export kubeconfig` restores it", own.CurrentContext)
		}
		maps.Copy(config.Clusters, own.Clusters)
		maps.Copy(config.AuthInfos, own.AuthInfos)
		maps.Copy(config.Contexts, own.Contexts)
		config.CurrentContext = own.CurrentContext
	})
	if err == nil {
		h.log("Set kubectl context to %q", own.CurrentContext)
	}
	return err
}

// removeContext removes the entries that addContext has added.
func removeContext(ctx context.Context, name, explicit string) (failed error) {
	for _, path := range kubeconfigFiles(explicit).GetLoadingPrecedence() {
		config, err := readKubeconfig(path)
		if err == nil && config.Clusters[name] != nil && config.Clusters[name].Extensions[extension] != nil {
			err = edit(ctx, path, func(config *clientcmdapi.Config) {
				delete(config.Clusters, name)
				delete(config.AuthInfos, name)
				delete(config.Contexts, name)
				if config.CurrentContext == name {
					config.CurrentContext = ""
				}
			})
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// kubeconfigFiles returns the files that kubectl reads and changes.
func kubeconfigFiles(explicit string) *clientcmd.PathOptions {
	files := clientcmd.NewDefaultPathOptions()
	files.LoadingRules.ExplicitPath = explicit
	return files
}

func checkKubeconfig(explicit string) error {
	_, err := readKubeconfig(kubeconfigFiles(explicit).GetDefaultFilename())
	return err
}

func readKubeconfig(path string) (*clientcmdapi.Config, error) {
	config, err := clientcmd.LoadFromFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return clientcmdapi.NewConfig(), nil
	}
	if err != nil {
		return nil, fmt.Errorf("kubeconfig %s: %w", path, err)
	}
	return config, nil
}

// edit changes a kubeconfig while holding the lock that kubectl uses.
func edit(ctx context.Context, path string, change func(*clientcmdapi.Config)) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	for deadline := time.Now().Add(lockTimeout); ; time.Sleep(20 * time.Millisecond) {
		lock, err := os.OpenFile(path+".lock", os.O_CREATE|os.O_EXCL, 0o600)
		if err == nil {
			lock.Close()
			break
		}
		if !errors.Is(err, fs.ErrExist) || ctx.Err() != nil || time.Now().After(deadline) {
			return fmt.Errorf("failed to lock config file: %w", err)
		}
	}
	defer os.Remove(path + ".lock")
	config, err := readKubeconfig(path)
	if err != nil {
		return err
	}
	change(config)
	return clientcmd.WriteToFile(*config, path)
}
