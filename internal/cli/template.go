package cli

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/template"
	"github.com/proa-project/proa/internal/config"
)

const (
	fromFlag         = "from"
	shareVolumesFlag = "share-host-volumes"
)

func templateFlags(f *pflag.FlagSet, c *config.Template) {
	f.Var((*templateName)(&c.From), fromFlag, "create the cluster as a copy of another, given by its name, data directory or backup file")
	f.BoolVar(&c.ShareHostVolumes, shareVolumesFlag, false, "with --from, let the copy write to the template's hostPath, local, NFS and CSI volumes")
}

// inheritFromTemplate copies flag values from the --from template, except for flags that the user has set.
func inheritFromTemplate(f *pflag.FlagSet, c config.Config) error {
	inherited, err := template.Flags(c)
	if err != nil {
		return err
	}
	return inherited.Fill(f)
}

// templateName is the value of --from. It rejects "", so that an unset shell variable does not silently create an empty
// cluster.
type templateName string

var _ pflag.Value = (*templateName)(nil)

func (t *templateName) String() string { return string(*t) }

func (t *templateName) Type() string { return "template" }

// IsPath implements settings.PathValue. Any value that is not a valid cluster name is a path.
func (t *templateName) IsPath(text string) bool { return datadir.CheckName(text) != nil }

func (t *templateName) Set(text string) error {
	if text == "" {
		return errors.New("must be a cluster's name, a data directory or a backup file")
	}
	*t = templateName(text)
	return nil
}
