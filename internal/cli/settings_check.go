package cli

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/controlplane/addons"
	"github.com/proa-project/proa/internal/controlplane/controllers"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/node/nodeconfig"
	"github.com/proa-project/proa/internal/runtime/images"
)

// checkValues runs the checks of single settings that need a component's code. It sees the flags, and then each key of
// proa.yaml alone, before a cluster is selected.
func checkValues(values settings.Values) error {
	s, err := settings.Resolve(values)
	if err != nil {
		return err
	}
	return errors.Join(
		config.CheckNodeName(s.Node.Name),
		nodeconfig.CheckFlags(s.Node),
		addons.CheckNames(s.Addons),
		errorOf(podnet.RangesOf(s.ClusterCIDRs, nil)),
		errorOf(controllers.Select(s.Controllers, nil)),
		checkArchives(s.Images),
		checkRegistries(s.Registries),
	)
}

// checkStart runs the checks that need several settings, the cluster or a file that a setting names. It runs before
// anything is created or stopped, so it must change nothing.
func checkStart(ctx context.Context, c config.Config) error {
	if err := cmp.Or(c.Layout.CheckInputs(), c.CheckPaths()); err != nil {
		return err
	}
	return errors.Join(
		checkNode(c),
	)
}

func errorOf[T any](_ T, err error) error { return err }

func checkArchives(sources []string) (err error) {
	for _, source := range sources {
		if filepath.IsAbs(source) {
			err = errors.Join(err, errorOf(os.Stat(source)))
		}
	}
	return err
}

func checkRegistries(r settings.Registries) error {
	if text := r.File(); text != nil {
		return images.CheckRegistries(text)
	}
	return nil
}

func checkNode(c config.Config) error {
	if c.APIOnly {
		return nil
	}
	log := slog.New(slog.DiscardHandler)
	return errors.Join(
		errorOf(nodeconfig.Load(c.Node, c.Layout, log)),
		errorOf(nodeconfig.CredentialProviders(c.Node, c.Layout, log)),
	)
}
