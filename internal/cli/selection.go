package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/access/inventory"
	"github.com/proa-project/proa/internal/cluster/access/userconfig"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/failure"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/sys/process"
)

// The flags that select a cluster.
const nameFlag, clusterFlag, dataDirFlag = command.NameFlag, command.ClusterFlag, command.DataDirFlag

var selectingFlags = []string{nameFlag, clusterFlag, dataDirFlag}

// clusterFinder returns the layout of the selected cluster.
type clusterFinder func() (layout.Layout, error)

// selection determines which cluster a command operates on.
type selection struct {
	flags *pflag.FlagSet // the root command's persistent flags
	cmd   *cobra.Command // the command being run
	found layout.Layout  // zero until find has succeeded
}

func newSelection(root *cobra.Command) *selection {
	return &selection{flags: root.PersistentFlags(), cmd: root}
}

// begin makes the checks that precede every command on this host.
func (s *selection) begin(cmd *cobra.Command) error {
	s.cmd = cmd
	s.warnOfOwnName()
	return checkPrivilege(cmd, s.find)
}

// checkPrivilege rejects a caller who does not own the cluster, before the command has done anything. Commands that
// create clusters by name check later, because their settings may select another cluster.
func checkPrivilege(cmd *cobra.Command, findCluster clusterFinder) error {
	if command.PrivilegeOf(cmd) != command.NeedsOwner || command.Has(cmd, command.CreatesByName) || os.Geteuid() == 0 {
		return nil
	}
	l, err := findCluster()
	if err == nil && datadir.NeedsRoot(l) {
		return process.ErrNotRoot
	}
	return err
}

// find implements clusterFinder and caches its result. If the cluster is chosen implicitly, find reports the choice on
// standard error.
func (s *selection) find() (l layout.Layout, err error) {
	if s.found.Data != "" {
		return s.found, nil
	}
	dir, err := s.explicit()
	if err == nil && dir == "" {
		dir, err = s.implicit()
	}
	if err != nil {
		return l, err
	}
	if l, err = layout.Select(dir); err == nil {
		s.found = l
	}
	return l, err
}

// value returns the value of a cluster selection flag, and whether the flag was set.
func (s *selection) value(flag string) (string, bool) {
	f := s.flags.Lookup(flag)
	return f.Value.String(), f.Changed
}

// given reports whether the user has selected a cluster.
func (s *selection) given() bool { return selectsCluster(s.flags) }

func selectsCluster(flags *pflag.FlagSet) bool {
	return os.Getenv(datadir.NameEnv) != "" || slices.ContainsFunc(selectingFlags, flags.Changed)
}

// name returns the selected cluster name and the flag or environment variable that set it. Both are empty if no name
// was given. Flags override the environment.
func (s *selection) name() (name, source string, err error) {
	name, hasName := s.value(nameFlag)
	cluster, hasCluster := s.value(clusterFlag)
	switch env := os.Getenv(datadir.NameEnv); {
	case hasName && hasCluster && name != cluster:
		return "", "", fmt.Errorf("--name %s and --cluster %s select different clusters: use only one of them", name, cluster)
	case hasName:
		return name, "--" + nameFlag, nil
	case hasCluster:
		return cluster, "--" + clusterFlag, nil
	case env != "" && !s.flags.Changed(dataDirFlag):
		return env, "$" + datadir.NameEnv, nil
	}
	return "", "", nil
}

// explicit returns the data directory that the user has selected, or "".
func (s *selection) explicit() (string, error) {
	if err := command.CheckFlagDashes(s.flags); err != nil { // cutFrom sets them after the command has started
		return "", err
	}
	data, hasData := s.value(dataDirFlag)
	if data == "" && command.IntentOf(s.cmd) == inventory.Destroy { // probably an unset shell variable
		return "", errors.New("--data-dir is empty: name a directory, or use --name default")
	}
	if data == "" {
		data = datadir.Default()
	}
	name, source, err := s.name()
	switch {
	case err != nil || source == "" && !hasData:
		return "", err
	case source == "":
		return data, nil
	}
	if err := datadir.CheckName(name); err != nil {
		return "", fmt.Errorf("%s: %w", source, err)
	}
	dir, exists := datadir.Named(name)
	if hasData && !sameCluster(dir, data) {
		return "", fmt.Errorf("%s %s and --data-dir %s select different clusters: use only one of them", source, name, data)
	}
	if !exists && !command.Has(s.cmd, command.CreatesByName) && !command.Purges(s.cmd) {
		return "", unknownName(s.cmd, source, name)
	}
	return dir, nil
}

func sameCluster(a, b string) bool {
	first, errA := layout.For(a)
	second, errB := layout.For(b)
	return errA == nil && errB == nil && first.Data == second.Data
}

func unknownName(cmd *cobra.Command, source, name string) error {
	advice := fmt.Sprintf("`proa up --name %s` creates it", name)
	if command.Has(cmd, command.CreatesByDir) {
		dir, _ := datadir.Named(name)
		advice = "to create it with this command, use --data-dir " + dir
	}
	if names := datadir.Names(); len(names) > 0 {
		return failure.NoCluster("%s: there is no cluster named %q, only %s; %s", source, name, strings.Join(names, ", "), advice)
	}
	return failure.NoCluster("%s: there is no cluster named %q; %s", source, name, advice)
}

// implicit returns the data directory to use when the user has not selected a cluster.
func (s *selection) implicit() (string, error) {
	// The default is only a placeholder here: an ephemeral cluster gets a temporary directory later.
	if ephemeral, _ := s.cmd.Flags().GetBool("ephemeral"); ephemeral {
		return datadir.Default(), nil
	}
	if name := userconfig.DroppedBySudo(datadir.NameEnv); name != "" && name != datadir.DefaultName {
		return "", fmt.Errorf("sudo did not pass on %s=%s: add --cluster %[2]s, or run `sudo --preserve-env=%[1]s`", datadir.NameEnv, name)
	}
	files, intent := userconfig.CallersFiles(), command.IntentOf(s.cmd)
	dir, notice, err := inventory.Select(inventory.List(files), intent)
	if err == nil && intent == inventory.StoreImages {
		notice = cmp.Or(inventory.StaleContextNotice(kubeconfig.Entries(files)), notice)
	}
	if command.OwnNameFlag(s.cmd) != nil {
		notice = strings.ReplaceAll(notice, "--"+nameFlag, "--"+clusterFlag)
		if err != nil {
			err = errors.New(strings.ReplaceAll(err.Error(), "--"+nameFlag, "--"+clusterFlag))
		}
	}
	if notice != "" {
		fmt.Fprintln(s.cmd.ErrOrStderr(), printable.Line(notice))
	}
	return cmp.Or(dir, datadir.Default()), err
}

// warnOfOwnName warns if the value of a command's own --name flag matches a cluster name, because the user probably
// meant --cluster.
func (s *selection) warnOfOwnName() {
	own := command.OwnNameFlag(s.cmd)
	if own == nil || !own.Changed || slices.ContainsFunc(selectingFlags, s.flags.Changed) {
		return
	}
	for _, name := range settings.FromFlags(s.cmd.Flags())[nameFlag] {
		if name != datadir.DefaultName && s.selects(name) {
			fmt.Fprintf(s.cmd.ErrOrStderr(), "Warning: in `%s`, --name does not select the cluster; --cluster %s does\n", s.cmd.CommandPath(), name)
		}
	}
}

// selects reports whether the named cluster exists and, if --data-dir is set, is in that directory. A command can have
// both a name and --data-dir, because proa adds --data-dir when it re-executes itself in rootless mode.
func (s *selection) selects(name string) bool {
	if datadir.CheckName(name) != nil {
		return false
	}
	dir, exists := datadir.Named(name)
	data, hasData := s.value(dataDirFlag)
	return exists && (!hasData || sameCluster(dir, data))
}

// cutFrom applies the flags among kubectl's arguments that select the cluster, and returns the other arguments.
func (s *selection) cutFrom(args []string) ([]string, error) {
	return command.CutSelection(s.flags, args, s.selects)
}
