package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/proa-project/proa/internal/cluster/imagestore"
	"github.com/proa-project/proa/internal/cluster/usersession"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/sys/printable"
)

func newImageCommand(findCluster clusterFinder) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "image",
		Aliases: []string{"images"},
		Short:   "Load, import, pull, list and remove images",
		Long: `Load, import, pull, list and remove the images of a node.

If proa is not running, these commands work directly on the data directory, so
images can be preloaded before the first start. Use --node or --all-nodes for
other nodes of the cluster.`,
		Example: `  proa image ls
  proa image pull nginx:1.29`,
	}
	cmd.AddCommand(newImageLoad(findCluster), newImageImport(findCluster), newImagePull(findCluster), newImageList(findCluster), newImageRemove(findCluster), newImagePrune(findCluster), newImageCache())
	return cmd
}

func withImages(ctx context.Context, findCluster clusterFinder, fn func(images.Manager) error) error {
	l, err := findCluster()
	if err != nil {
		return err
	}
	return imagestore.With(ctx, l, fn)
}

func withPresentImages(ctx context.Context, findCluster clusterFinder, fn func(images.Manager) error) error {
	l, err := findCluster()
	if err != nil {
		return err
	}
	return imagestore.WithExisting(ctx, l, fn)
}

func newImagePull(findCluster clusterFinder) *cobra.Command {
	var opts images.PullOptions
	var creds string
	cmd := &cobra.Command{
		Use:   "pull NAME",
		Short: "Pull an image from a registry",
		Long: `Pull an image from a registry. Without --creds, the credentials of "docker login"
are used for this pull. They are not stored, but every pod can use the image.`,
		Example: `  proa image pull nginx:1.29
  proa image pull private.example/app --creds user:password`,
		Annotations: declare(changesImages, needsCredentials, pullsImages),
		Args:        cobra.ExactArgs(1),
	}
	stores := newImageStores(cmd, findCluster)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if creds != "" {
			user, password, ok := strings.Cut(creds, ":")
			if !ok {
				return errors.New("--creds: want user:password")
			}
			opts.Auth = &images.Auth{Username: user, Password: password}
		}
		var login *images.Auth
		if creds == "" {
			login = usersession.DockerLogin(cmd.Context(), cmd.ErrOrStderr(), args[0])
		}
		return stores.run(cmd, withImages, args[0], func(m images.Manager, progress func(images.Progress)) ([]string, error) {
			opts := opts
			opts.Progress = progress
			img, err := pullWithLogin(cmd.Context(), m, args[0], opts, login)
			if err != nil {
				return nil, withRemedy(err)
			}
			return []string{img.Ref()}, nil
		})
	}
	cmd.Flags().StringVar(&creds, "creds", "", "registry credentials, as user:password (default: those of docker login)")
	cmd.Flags().StringVar(&opts.Platform, "platform", "", "platform to select from a multi-platform image, such as linux/arm64 (default: this host's)")
	return cmd
}

func newImageList(findCluster clusterFinder) *cobra.Command {
	var format output
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List images",
		Example: `  proa image ls
  proa image ls --all-nodes -o json`,
		Annotations: declare(reads, needsCredentials),
		Args:        cobra.NoArgs,
	}
	stores := newImageStores(cmd, findCluster)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		all, err := forEachStore(cmd.Context(), stores, withPresentImages, func(node string, m images.Manager) (listed []listedImage, err error) {
			have, err := m.List(cmd.Context())
			for _, img := range have {
				listed = append(listed, listedImage{node, img})
			}
			return listed, err
		})
		switch {
		case err != nil && len(all) == 0:
			return err
		case format == asJSON:
			return errors.Join(err, writeJSON(cmd.OutOrStdout(), map[string]any{"images": append([]listedImage{}, all...)}))
		}
		return errors.Join(err, printImages(cmd.OutOrStdout(), all, time.Now()))
	}
	outputFlag(cmd, &format)
	return cmd
}

// listedImage is an image with the name of its node. Node is empty for this host's node.
type listedImage struct {
	Node string `json:"node,omitempty"`
	images.Image
}

// printImages prints a row for each tag; an image without tags shows its digest.
func printImages(w io.Writer, all []listedImage, now time.Time) error {
	t := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	if len(all) > 0 && all[0].Node != "" {
		fmt.Fprint(t, "NODE\t")
	}
	fmt.Fprintln(t, "IMAGE\tTAG\tID\tPLATFORM\tAGE\tSIZE")
	for _, img := range all {
		names := img.Tags
		if len(names) == 0 {
			names = img.Digests
		}
		if len(names) == 0 {
			names = []string{"<none>"}
		}
		for _, name := range names {
			if img.Node != "" {
				fmt.Fprint(t, printable.Line(img.Node), "\t")
			}
			repo, tag := splitTag(name)
			printRow(t, repo, tag, shortImageID(img.ID), img.Platform, duration.HumanDuration(now.Sub(img.Created)), megabytes(img.Size))
		}
	}
	return t.Flush()
}

// splitTag splits an image reference into repository and tag. The tag is "<none>" for a digest or an untagged
// reference.
func splitTag(name string) (repo, tag string) {
	if repo, _, digested := strings.Cut(name, "@"); digested {
		return repo, "<none>"
	}
	at := strings.LastIndex(name, ":")
	if at <= strings.LastIndex(name, "/") {
		return name, "<none>"
	}
	return name[:at], name[at+1:]
}

func shortImageID(id string) string {
	id = strings.TrimPrefix(id, "sha256:")
	return id[:min(len(id), 12)]
}

func megabytes(n int64) string {
	if n < 1e6 {
		return fmt.Sprintf("%.1fkB", float64(n)/1e3)
	}
	return fmt.Sprintf("%.1fMB", float64(n)/1e6)
}

func newImageRemove(findCluster clusterFinder) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "rm NAME|ID...",
		Aliases: []string{"remove"},
		Short:   "Remove or untag images",
		Long: `Remove images. If an image has several names, only the given name is removed; an ID
removes the image with all its names. Running containers are not affected.`,
		Example:     "  proa image rm app:1",
		Annotations: declare(changesImages, needsCredentials, takesImages),
		Args:        cobra.MinimumNArgs(1),
	}
	stores := newImageStores(cmd, findCluster)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return stores.run(cmd, withPresentImages, "", func(m images.Manager, _ func(images.Progress)) (lines []string, _ error) {
			var errs []error
			for _, ref := range args {
				gone, err := m.Untag(cmd.Context(), ref)
				errs = append(errs, err)
				for _, name := range gone {
					lines = append(lines, "removed "+name)
				}
			}
			return lines, errors.Join(errs...)
		})
	}
	return cmd
}

func newImagePrune(findCluster clusterFinder) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Remove untagged images that no container uses",
		Long: `Remove the untagged images that no container uses. An imported image is kept until
another image takes its last tag, because no registry may have it.`,
		Example: `  proa image prune
  proa image prune --all --all-nodes`,
		Annotations: declare(changesImages, needsCredentials),
		Args:        cobra.NoArgs,
	}
	stores := newImageStores(cmd, findCluster)
	all := cmd.Flags().BoolP("all", "a", false, "also remove unused pulled images that have a tag")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return stores.run(cmd, withPresentImages, "", func(m images.Manager, _ func(images.Progress)) (lines []string, _ error) {
			removed, err := m.Prune(cmd.Context(), *all)
			for _, img := range removed {
				lines = append(lines, "removed "+img.Ref())
			}
			return lines, err
		})
	}
	return cmd
}
