package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cluster/inventory"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/driver/link"
)

// overview is the only help that needs no daemon.
const overview = `proa runs a Kubernetes-compatible cluster in a container of Docker or podman.

  proa up                  start a cluster
  proa kubectl get nodes   use it
  proa why                 explain what is wrong
  proa down                stop it

"proa help" lists all commands, and "proa help COMMAND" describes one.
`

// HostCommands cannot work through a container.
var HostCommands = []string{"server", "agent", "runtime", "join", "envtest", "uninstall", "container-init"}

// runGlobal runs a command that concerns no cluster, on a system that has only the client.
func (c Client) runGlobal(ctx context.Context, line commandLine) (err error) {
	helper := &cluster{Client: c, name: settings.DefaultClusterName}
	switch {
	case line.path == "" && (line.isSet("version") || line.isSet("v")):
		return c.printVersion(nil)
	case line.path == "" && len(line.without("help", "h").args) == 0:
		_, err := io.WriteString(c.Out, overview)
		return err
	case line.help:
	case line.path == "version":
		return c.printVersion(line.words()[1:])
	case line.path == "list":
		return c.printList(ctx, line.words()[1:])
	case slices.Contains(HostCommands, line.path):
		return helper.unsupported(ctx, line)
	}
	// Help, completion and the suggestions for an unknown command come from the image.
	if helper.Daemon, err = chooseDaemon(situation{flag: line.selection["driver"], env: os.Getenv(Env)}); err != nil {
		return err
	}
	line.creates = true
	return helper.within(ctx, line, func(s *session) error {
		return s.run(ctx, link.Command{Args: line.typed}, streams{out: c.Out})
	})
}

func (c Client) printVersion(args []string) error {
	return c.print(args, version.Current(), func() error {
		_, err := fmt.Fprintln(c.Out, "proa version", version.Current())
		return err
	})
}

func (c Client) printList(ctx context.Context, args []string) error {
	clusters := append([]inventory.Cluster{}, c.List(ctx)...)
	return c.print(args, map[string]any{"clusters": clusters}, func() error {
		if len(clusters) == 0 {
			fmt.Fprintln(c.Err, "There are no clusters; `proa up` creates one")
			return nil
		}
		return inventory.Print(c.Out, clusters)
	})
}

// print implements a command whose only flag is --output.
func (c Client) print(args []string, value any, asText func() error) error {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	format := flags.StringP("output", "o", "", "")
	switch err := flags.Parse(args); {
	case err != nil:
		return err
	case flags.NArg() > 0:
		return fmt.Errorf("unexpected argument %.60q", flags.Arg(0))
	case *format == "":
		return asText()
	case *format != "json":
		return errors.New("--output must be json, or empty for text")
	}
	e := json.NewEncoder(c.Out)
	e.SetIndent("", "  ")
	return e.Encode(value)
}
