package kind

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/kind/translate"
	streams "github.com/proa-project/proa/internal/sys/filearg/stream"
	"github.com/proa-project/proa/internal/sys/trust"
)

func internalFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("internal", false, "use the address at which pods, also of other kind clusters, reach the API server")
}

func (h Host) newGetKubeconfig() *cobra.Command {
	cmd := &cobra.Command{Use: "kubeconfig", Short: "Print a cluster's kubeconfig", Args: cobra.NoArgs}
	name, internal := nameFlag(cmd, translate.DefaultName), internalFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return h.exportKubeconfig(cmd.Context(), *name, stream, *internal)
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
	if internal {
		return fmt.Sprintf("https://%s:%d", c.setting("node-name"), settings.DefaultAPIPort)
	}
	if !c.onHost() { // the settings come from the container
		return cmp.Or(c.APIServer, "127.0.0.1")
	}
	return cmp.Or(c.setting("api-address"), c.APIServer, "127.0.0.1")
}

// access issues an administrator's credential.
func (c *cluster) access(ctx context.Context, internal bool) (kubeconfig.Access, error) {
	if internal && c.setting(nodeNames) != "true" {
		return kubeconfig.Access{}, fmt.Errorf("the pods of %q do not resolve its nodes' names: run `proa up --name %s --%s` first",
			c.kindName, c.Name, nodeNames)
	}

	text, err := c.output(ctx, nil, "kubeconfig", "--server", c.server(internal))
	if err != nil {
		return kubeconfig.Access{}, err
	}
	access, err := kubeconfig.Parse(text)
	access.DataDir = c.DataDir
	return access, err
}

// contextName returns kind's name for the cluster's entries in a kubeconfig.
func (c *cluster) contextName() string { return translate.Prefix + c.kindName }

func (c *cluster) encode(access kubeconfig.Access) ([]byte, error) {
	return kubeconfig.Encode(access, kubeconfig.Names{Context: c.contextName(), User: c.contextName()})
}

func (h Host) exportKubeconfig(ctx context.Context, name, explicit string, internal bool) error {
	if err := checkKubeconfig(explicit); err != nil { // before a credential is issued for it
		return err
	}
	c, err := h.find(ctx, name)
	if err != nil {
		return err
	}
	access, err := c.access(ctx, internal)
	if err != nil {
		return err
	}
	return c.addContext(ctx, access, explicit)
}

// addContext writes the cluster to the value of --kubeconfig.
func (c *cluster) addContext(ctx context.Context, access kubeconfig.Access, explicit string) error {
	if explicit == stream {
		text, err := c.encode(access)
		if err == nil {
			err = streams.WriteSecret(c.host.Out, text)
		}
		return err
	}

	name := c.contextName()
	foreign, err := kubeconfig.Put(ctx, cmp.Or(explicit, kubeconfig.DefaultFile()), access, name)
	if err != nil {
		return err
	}
	if foreign {
		c.host.log("WARNING: replacing the context %s of another cluster; kind's own `kind export kubeconfig` restores it", name)
	}
	c.host.log("Set kubectl context to %q", name)
	return nil
}

// removeContext removes the entries that addContext has added.
func (h Host) removeContext(ctx context.Context, name, explicit string) (failed error) {
	paths := kubeconfig.DefaultFiles()
	if explicit != "" {
		paths = []string{explicit}
	}

	for _, path := range paths {
		if err := kubeconfig.Delete(ctx, path, name); trust.IsUntrusted(err) {
			h.log("WARNING: not changing the %v", err)
		} else {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

func checkKubeconfig(explicit string) error {
	if explicit == stream {
		return nil
	}
	return kubeconfig.Check(cmp.Or(explicit, kubeconfig.DefaultFile()))
}
