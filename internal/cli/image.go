package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/distribution/reference"
	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/proa-project/proa/internal/cluster/access/imagestore"
	"github.com/proa-project/proa/internal/cluster/access/userconfig"
	"github.com/proa-project/proa/internal/kube/dockerconfig"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/sys/printable"
)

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

func (h onHost) imagePull(cmd *cobra.Command, args []string) error {
	opts := images.PullOptions{Platform: h.Platform}
	if h.Creds != "" {
		user, password, ok := strings.Cut(h.Creds, ":")
		if !ok {
			return errors.New("--creds: want user:password")
		}
		opts.Auth = &images.Auth{Username: user, Password: password}
	}
	var login *images.Auth
	if h.Creds == "" {
		if e := userconfig.DockerLogin(cmd.Context(), cmd.ErrOrStderr(), args[0]); e != (dockerconfig.Entry{}) {
			login = &images.Auth{Username: e.Username, Password: e.Password, IdentityToken: e.IdentityToken, RegistryToken: e.RegistryToken}
		}
	}
	return h.stores().run(cmd, withImages, args[0], func(m images.Manager, progress func(images.Progress)) ([]string, error) {
		opts := opts
		opts.Progress = progress
		img, err := pullWithLogin(cmd.Context(), m, args[0], opts, login)
		if err != nil {
			return nil, withRemedy(err)
		}
		return []string{pulledRef(img, args[0])}, nil
	})
}

// pulledRef returns the image's digest reference in the repository that the user has named. The node may have the same
// image from other repositories.
func pulledRef(img images.Image, name string) string {
	named, err := reference.ParseDockerRef(name)
	if err != nil {
		return img.Ref()
	}

	if slices.Contains(img.Digests, named.String()) {
		return named.String()
	}
	for _, ref := range img.Digests {
		if strings.HasPrefix(ref, named.Name()+"@") {
			return ref
		}
	}
	return img.Ref()
}

func (h onHost) imageList(cmd *cobra.Command, _ []string) error {
	list := func(node string, m images.Manager) (listed []listedImage, err error) {
		have, err := m.List(cmd.Context())
		for _, img := range have {
			listed = append(listed, listedImage{node, img})
		}
		return listed, err
	}
	all, err := forEachStore(cmd.Context(), h.stores(), withPresentImages, list)
	switch {
	case err != nil && len(all) == 0:
		return err
	case h.Output == asJSON:
		return errors.Join(err, writeJSON(cmd.OutOrStdout(), map[string]any{"images": append([]listedImage{}, all...)}))
	}
	return errors.Join(err, printImages(cmd.OutOrStdout(), all, time.Now()))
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

func (h onHost) imageRemove(cmd *cobra.Command, args []string) error {
	return h.stores().run(cmd, withPresentImages, "", func(m images.Manager, _ func(images.Progress)) (lines []string, _ error) {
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

func (h onHost) imagePrune(cmd *cobra.Command, _ []string) error {
	return h.stores().run(cmd, withPresentImages, "", func(m images.Manager, _ func(images.Progress)) (lines []string, _ error) {
		removed, err := m.Prune(cmd.Context(), h.All)
		for _, img := range removed {
			lines = append(lines, "removed "+img.Ref())
		}
		return lines, err
	})
}
