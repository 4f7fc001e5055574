package command

import (
	"github.com/spf13/cobra"
)

func (t *Tree) image() *cobra.Command {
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
	cmd.AddCommand(t.imageLoad(), t.imageImport(), t.imagePull(), t.imageList(), t.imageRemove(), t.imagePrune(), t.imageCache())
	return cmd
}

func (t *Tree) imageLoad() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "load NAME|FILE|- ...",
		Short: "Load images from Docker or podman",
		Long: `Copy images from Docker or podman to the node. Pods that wait for them start
immediately, and pods that still run a previous image of that name are listed.
Archives are accepted too, as by "proa image import".`,
		Example: `  docker build -t shop:dev . && proa image load shop:dev
  proa image load shop:dev --engine podman --all-nodes`,
		Annotations: Declare(ChangesImages, NeedsCredentials, ReadsFile),
		Args:        cobra.MinimumNArgs(1),
	}
	t.nodeFlags(cmd)
	t.importFlags(cmd)
	cmd.Flags().StringVar(&t.Engine, "engine", "", `"docker" or "podman" (default: the first of them that has the image)`)
	return cmd
}

func (t *Tree) imageImport() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import FILE|DIRECTORY|-",
		Short: "Import images from an archive",
		Long: `Import images from an OCI archive, a "docker save" archive (either may be
compressed) or an OCI layout directory. Use - to read standard input.`,
		Example: `  docker save app:1 | proa image import -
  proa image import app.tar --name registry.example/app:1
  proa image import app.tar --all-nodes`,
		Annotations: Declare(ChangesImages, NeedsCredentials, ReadsFile),
		Args:        cobra.ExactArgs(1),
	}
	t.nodeFlags(cmd)
	t.importFlags(cmd)
	return cmd
}

func (t *Tree) imagePull() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pull NAME",
		Short: "Pull an image from a registry",
		Long: `Pull an image from a registry. Without --creds, the credentials of "docker login"
are used for this pull. They are not stored, but every pod can use the image.`,
		Example: `  proa image pull nginx:1.29
  proa image pull private.example/app --creds user:password`,
		Annotations: Declare(ChangesImages, NeedsCredentials, PullsImages),
		Args:        cobra.ExactArgs(1),
	}
	t.nodeFlags(cmd)
	cmd.Flags().StringVar(&t.Creds, "creds", "", "registry credentials, as user:password (default: those of docker login)")
	t.platformFlag(cmd)
	return cmd
}

func (t *Tree) imageList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List images",
		Example: `  proa image ls
  proa image ls --all-nodes -o json`,
		Annotations: Declare(ReadsImages, NeedsCredentials),
		Args:        cobra.NoArgs,
	}
	t.nodeFlags(cmd)
	t.outputFlag(cmd)
	return cmd
}

func (t *Tree) imageRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "rm NAME|ID...",
		Aliases: []string{"remove"},
		Short:   "Remove or untag images",
		Long: `Remove images. If an image has several names, only the given name is removed; an ID
removes the image with all its names. Running containers are not affected.`,
		Example:     "  proa image rm app:1",
		Annotations: Declare(ChangesImages, NeedsCredentials, TakesImages),
		Args:        cobra.MinimumNArgs(1),
	}
	t.nodeFlags(cmd)
	return cmd
}

func (t *Tree) imagePrune() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Remove untagged images that no container uses",
		Long: `Remove the untagged images that no container uses. An imported image is kept until
another image takes its last tag, because no registry may have it.`,
		Example: `  proa image prune
  proa image prune --all --all-nodes`,
		Annotations: Declare(ChangesImages, NeedsCredentials),
		Args:        cobra.NoArgs,
	}
	t.nodeFlags(cmd)
	cmd.Flags().BoolVarP(&t.All, "all", "a", false, "also remove unused pulled images that have a tag")
	return cmd
}

func (t *Tree) importFlags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&t.ImageNames, "name", nil, "name for the image, instead of the one that it has; can be repeated")
	t.platformFlag(cmd)
}

func (t *Tree) platformFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&t.Platform, "platform", "",
		"platform to select from a multi-platform image, such as linux/arm64 (default: this host's)")
}

func (t *Tree) imageCache() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cache",
		Short: "Manage the image layers that this host's clusters share",
		Long: `Manage the unpacked image layers that the clusters on this host share.

Root and each rootless user have separate caches. $PROA_IMAGE_CACHE selects
another directory, or "off".`,
		Example: "  sudo proa image cache info",
	}
	cmd.AddCommand(t.imageCacheInfo(), &cobra.Command{
		Use:         "prune",
		Short:       "Delete the layers that no cluster uses",
		Example:     "  sudo proa image cache prune",
		Annotations: Declare(ChangesImages, NeedsNothing, NeedsNoCluster),
		Args:        cobra.NoArgs,
	}, &cobra.Command{
		Use:   "save FILE|-",
		Short: "Write all layers to an archive",
		Long: `Write all layers, including those of private images, to an uncompressed archive.
Use - to write to standard output.`,
		Example:     "  sudo proa image cache save - > images.cache",
		Annotations: Declare(Reads, NeedsNothing, NeedsNoCluster, WritesFile),
		Args:        cobra.ExactArgs(1),
	}, &cobra.Command{
		Use:   "restore FILE|-",
		Short: "Add the layers of an archive",
		Long: `Add the layers of an archive that "proa image cache save" has written. Containers
will run its files, so restore only archives that you trust.`,
		Example:     "  sudo proa image cache restore images.cache",
		Annotations: Declare(ChangesImages, NeedsNothing, NeedsNoCluster, ReadsFile),
		Args:        cobra.ExactArgs(1),
	})
	return cmd
}

func (t *Tree) imageCacheInfo() *cobra.Command {
	cmd := &cobra.Command{
		Use:         "info",
		Short:       "Show the size of the cache and the clusters that use it",
		Example:     "  sudo proa image cache info -o json",
		Annotations: Declare(Reads, NeedsNothing, NeedsNoCluster),
		Args:        cobra.NoArgs,
	}
	t.outputFlag(cmd)
	return cmd
}
