package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"k8s.io/component-base/cli"
	componentversion "k8s.io/component-base/version"
	kubectlcmd "k8s.io/kubectl/pkg/cmd"

	_ "github.com/proa-project/proa/internal/cli/language" // skips kubectl's English message catalog
	"github.com/proa-project/proa/internal/cluster/userconfig"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/sys/process"
)

func newKubectl(selected *selection) *cobra.Command {
	return &cobra.Command{
		Use:   "kubectl",
		Short: "Run the built-in kubectl",
		Long: `Run the built-in kubectl. It uses the cluster on this host unless $KUBECONFIG or
--kubeconfig selects another one. --name or --data-dir, as the first argument,
and $PROA_CLUSTER take precedence over $KUBECONFIG.`,
		Example: `  proa kubectl get pods -A
  proa kubectl --name dev get nodes`,
		Annotations:        declare(reads, needsCredentials),
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			args, err := selected.cutFrom(args)
			if err != nil {
				return err
			}
			if selected.given() || os.Getenv("KUBECONFIG") == "" { // a selected cluster takes precedence over $KUBECONFIG
				if args, err = useCluster(cmd, selected.find, args); err != nil {
					return err
				}
			}
			if code := kubectl(args); code != 0 {
				return process.ExitCode(code)
			}
			return nil
		},
	}
}

// useCluster points kubectl at the selected cluster and returns the updated kubectl arguments. It ignores errors if the
// kubectl command needs no cluster.
func useCluster(cmd *cobra.Command, findCluster clusterFinder, args []string) ([]string, error) {
	optional := needsNoCluster(args)
	if optional {
		cmd.SetErr(io.Discard) // suppress the notice about which cluster was selected
	}
	l, err := findCluster()
	if err == nil {
		err = userconfig.UseCluster(l)
	}
	withContext := args
	if errors.Is(err, process.ErrNotRoot) {
		withContext, err = userconfig.UseOwnContext(l, args)
	}
	switch {
	case err != nil && optional:
		return args, nil
	case err != nil || optional:
		return withContext, err
	}
	return reachServer(cmd.Context(), l, withContext), nil
}

// reachServer returns kubectl's arguments, failing over to another server if the local one is down.
func reachServer(ctx context.Context, l layout.Layout, args []string) []string {
	port := config.APIPortOf(config.Config{Layout: l})
	conn, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err == nil {
		conn.Close()
		return args
	}
	other := join.ReachableServer(ctx, l.Node(), l.CA())
	if other == "" {
		return args // kubectl reports the error
	}
	fmt.Fprintf(os.Stderr, "The local server is down; using %s\n", other)
	return append([]string{"--server=https://" + other, "--tls-server-name=" + join.ServerName}, args...)
}

// needsNoCluster reports whether kubectl can run without the cluster's kubeconfig, either because the command is
// client-only or because the arguments specify another server.
func needsNoCluster(args []string) bool {
	for i, arg := range args {
		if arg == "--" {
			break
		}
		name, _, _ := strings.Cut(arg, "=")
		if slices.Contains([]string{"--kubeconfig", "--server", "-s", "--client", "--help", "-h", "--local"}, name) {
			return true
		}
		if i == 0 && slices.Contains([]string{"config", "completion", "help", "kustomize", "options", "plugin", cobra.ShellCompRequestCmd, cobra.ShellCompNoDescRequestCmd}, arg) {
			return true
		}
	}
	return len(args) == 0
}

// kubectl runs the built-in kubectl in this process and returns its exit code.
func kubectl(args []string) int {
	// kubectl's commands rely on the default signal handling; port-forward, for example, ignores the context.
	signal.Reset(os.Interrupt, syscall.SIGTERM)
	os.Args = append([]string{"kubectl"}, args...)
	if !strings.HasPrefix(componentversion.Get().GitVersion, version.Kubernetes) {
		// This binary was built without the Makefile's linker flags. `kubectl version` cannot parse the library's
		// placeholder version, so set a valid one.
		_ = componentversion.SetDynamicVersion("v0.0.0-master+proa")
	}
	command := kubectlcmd.NewDefaultKubectlCommand()
	checkCopies(command, os.Stderr)
	command.SetArgs(args)
	return cli.Run(command)
}
