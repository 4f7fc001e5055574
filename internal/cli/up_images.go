package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/runtime/images"
)

func imagesFlag(f *pflag.FlagSet, c *config.Config) {
	f.Var((*imageSources)(&c.Images), "images", "images to pull unless the node has them, and paths of archives to import, such as nginx:1.29,./app.tar")
}

// imageSources is the value of --images: normalized image names, and absolute paths of archives.
type imageSources []string

func (s *imageSources) Type() string       { return "strings" }
func (s *imageSources) String() string     { return strings.Join(*s, ",") }
func (s *imageSources) GetSlice() []string { return *s }

func (s *imageSources) IsPath(source string) bool {
	return strings.IndexAny(source, "./~") == 0 || slices.Contains([]string{".tar", ".tgz", ".gz", ".zst"}, filepath.Ext(source))
}

func (s *imageSources) Set(text string) error {
	return s.Replace(append(*s, strings.FieldsFunc(text, func(r rune) bool { return r == ',' })...))
}

func (s *imageSources) Replace(sources []string) (err error) {
	*s = nil
	for _, source := range sources {
		err = errors.Join(err, s.Append(source))
	}
	return err
}

func (s *imageSources) Append(source string) error {
	if s.IsPath(source) {
		path, absErr := filepath.Abs(source)
		_, err := os.Stat(path)
		*s = append(*s, path)
		return errors.Join(absErr, err)
	}
	name, err := reference.ParseDockerRef(source)
	if err != nil {
		return fmt.Errorf("%q: %w", source, err)
	}
	*s = append(*s, name.String())
	return nil
}

// preloadImages runs `proa image import` or `proa image pull` for each of --images.
func preloadImages(ctx context.Context, progress io.Writer, c config.Config) error {
	if len(c.Images) == 0 {
		return nil
	}
	store, ok := images.Dial(c.Layout.ImagesSocket())
	if !ok {
		return errors.New("--images needs a node with the built-in container runtime")
	}
	present, failed := store.List(ctx)
	for _, source := range c.Images {
		if slices.ContainsFunc(present, func(i images.Image) bool { return slices.Contains(slices.Concat(i.Tags, i.Digests), source) }) {
			continue
		}
		newCommand := newImagePull
		if filepath.IsAbs(source) {
			newCommand = newImageImport
		}
		cmd := newCommand(func() (layout.Layout, error) { return c.Layout, nil })
		cmd.SetContext(ctx)
		cmd.SetOut(progress) // standard output may be reserved for the kubeconfig
		cmd.SetErr(progress)
		failed = errors.Join(failed, cmd.RunE(cmd, []string{source}))
	}
	if failed != nil {
		return fmt.Errorf("the cluster has started, but lacks some of its images: %w", failed)
	}
	return nil
}
