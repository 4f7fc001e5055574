package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/config/layout"
)

// newUninstall makes the command that a package runs before it is removed.
func newUninstall(clean func(context.Context, layout.Layout, bool) error) *cobra.Command {
	return &cobra.Command{
		Use: "uninstall", Hidden: true, Args: cobra.NoArgs,
		Short: "Stop all clusters of this machine and take them out of kubeconfig files; their data stays",
		RunE: func(cmd *cobra.Command, _ []string) error {
			clusters, err := clustersOfMachine(layout.RunFolder, unitFolder)
			if err != nil {
				return err
			}
			for _, l := range clusters {
				out, progress := cmd.OutOrStdout(), cmd.ErrOrStderr()
				if downErr := down(cmd.Context(), out, progress, l, clean, false); downErr != nil {
					err = errors.Join(err, fmt.Errorf("the cluster in %s: %w", l.Data, downErr))
					continue
				}
				files, filesErr := rememberedFiles(l)
				removeContexts(cmd.Context(), out, progress, l, files)
				err = errors.Join(err, filesErr)
			}
			return err
		},
	}
}

// clustersOfMachine returns the default cluster, those that run, and those that systemd
// starts at boot.
func clustersOfMachine(runFolder, unitFolder string) ([]layout.Layout, error) {
	folders, err := layout.DataFolders(runFolder)
	if err != nil {
		return nil, err
	}
	units, err := filepath.Glob(filepath.Join(unitFolder, "proa-*.service"))
	if err != nil {
		return nil, err
	}
	for _, path := range units {
		unit, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("read unit: %w", err)
		}
		if args := argumentsOf(string(unit), nil); len(args) > 2 { // COMMAND --data-dir FOLDER
			folders = append(folders, args[2])
		}
	}
	folders = append(folders, layout.DefaultData)
	slices.Sort(folders)
	var clusters []layout.Layout
	for _, folder := range slices.Compact(folders) {
		l, err := layout.For(folder)
		if err != nil {
			return nil, err
		}
		clusters = append(clusters, l)
	}
	return clusters, nil
}
