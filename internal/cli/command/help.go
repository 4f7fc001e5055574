package command

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cli/terminal"
	"github.com/proa-project/proa/internal/config/settings"
)

// helpGroup is a section of the help text: a title, and the names of its commands or flags in order.
type helpGroup struct{ title, names string }

// commandGroups are the sections of `proa --help`. Commands that are not listed come last.
var commandGroups = []helpGroup{
	{"Cluster commands", "up down list restart status settings quickstart kubectl kubeconfig image volume kind"},
	{"Troubleshooting commands", "why timeline ui doctor support-bundle resume drill"},
	{"Multi-node commands", "token join node pod-cidr"},
	{"Access commands", "credential keys"},
	{"Backup and recovery commands", "backup restore recover"},
	{"Foreground commands, for service managers", "server agent runtime"},
}

// flagGroups returns the sections in the help of commands that start a node. Flags that are not listed come first.
func flagGroups() (groups []helpGroup) {
	for _, s := range settings.All() {
		switch title, last := s.Section+" flags", len(groups)-1; {
		case s.Section == "":
		case last >= 0 && groups[last].title == title:
			groups[last].names += " " + s.Name
		default:
			groups = append(groups, helpGroup{title, s.Name})
		}
	}
	return groups
}

// section is a titled list of commands or flags.
type section[T any] struct {
	title string
	items []T
}

// divide sorts items into groups by name. It returns the non-empty groups and the remaining items.
func divide[T any](items []T, groups []helpGroup, nameOf func(T) string) (sections []section[T], rest []T) {
	rest = slices.Clone(items)
	for _, g := range groups {
		s := section[T]{title: g.title}
		for name := range strings.FieldsSeq(g.names) {
			if i := slices.IndexFunc(rest, func(item T) bool { return nameOf(item) == name }); i >= 0 {
				s.items = append(s.items, rest[i])
				rest = slices.Delete(rest, i, i+1)
			}
		}
		if len(s.items) > 0 {
			sections = append(sections, s)
		}
	}
	return sections, rest
}

// commandSections returns the visible subcommands of cmd.
func commandSections(cmd *cobra.Command) []section[*cobra.Command] {
	visible := slices.DeleteFunc(slices.Clone(cmd.Commands()), func(c *cobra.Command) bool { return !c.IsAvailableCommand() })
	switch {
	case len(visible) == 0:
		return nil
	case cmd.HasParent():
		return []section[*cobra.Command]{{"Commands", visible}}
	}
	sections, rest := divide(visible, commandGroups, (*cobra.Command).Name)
	return append(sections, section[*cobra.Command]{"Other commands", rest})
}

// flagSections returns the visible flags of a set.
func flagSections(flags *pflag.FlagSet) []section[*pflag.Flag] {
	var visible []*pflag.Flag
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			visible = append(visible, f)
		}
	})
	// Up to this many settings are listed without groups. Other commands' flags can have the name of a setting.
	const shortList = 10
	sections, rest := divide(visible, flagGroups(), func(f *pflag.Flag) string { return f.Name })
	if len(visible)-len(rest) <= shortList {
		sections, rest = nil, visible
	}
	if len(rest) > 0 {
		sections = slices.Insert(sections, 0, section[*pflag.Flag]{"Flags", rest})
	}
	return sections
}

// commonFlagsKey is the annotation that names, in order, the only flags that a command's --help shows.
const commonFlagsKey = "common flags"

// helpSections returns the flags to show, and how many it has left out. `proa help COMMAND` shows all.
func helpSections(cmd *cobra.Command) (sections []section[*pflag.Flag], omitted int) {
	sections = flagSections(cmd.LocalFlags())
	common := cmd.Annotations[commonFlagsKey]
	if common == "" || !cmd.Flags().Changed("help") {
		return sections, 0
	}

	var all []*pflag.Flag
	for _, s := range sections {
		all = append(all, s.items...)
	}
	sections, rest := divide(all, []helpGroup{{"Common flags", common}}, func(f *pflag.Flag) string { return f.Name })
	return sections, len(rest)
}

// printUsage replaces cobra's usage text, which sorts commands by name and cannot group flags.
func printUsage(cmd *cobra.Command) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage:\n  %s\n", useLine(cmd))
	if len(cmd.Aliases) > 0 {
		fmt.Fprintf(&b, "\nAliases:\n  %s\n", cmd.NameAndAliases())
	}
	if cmd.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", cmd.Example)
	}
	for _, s := range commandSections(cmd) {
		fmt.Fprintf(&b, "\n%s:\n", s.title)
		for _, c := range s.items {
			fmt.Fprintf(&b, "  %-*s  %s\n", c.NamePadding(), c.Name(), c.Short)
		}
	}
	width := terminal.Style().Width
	sections, omitted := helpSections(cmd)
	for _, s := range sections {
		set := pflag.NewFlagSet(s.title, pflag.ContinueOnError)
		set.SortFlags = false
		for _, f := range s.items {
			set.AddFlag(f)
		}
		fmt.Fprintf(&b, "\n%s:\n%s", s.title, set.FlagUsagesWrapped(width))
	}
	if cmd.HasAvailableInheritedFlags() {
		fmt.Fprintf(&b, "\nGlobal flags:\n%s", cmd.InheritedFlags().FlagUsagesWrapped(width))
	}
	if omitted > 0 {
		fmt.Fprintf(&b, "\nRun \"%s help %s\" for %d more flags.\n", cmd.Root().Name(), Path(cmd), omitted)
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "\nRun \"%s COMMAND --help\" for more information about a command.\n", cmd.CommandPath())
	}
	_, err := io.WriteString(cmd.OutOrStderr(), b.String())
	return err
}

func useLine(cmd *cobra.Command) string {
	if cmd.HasAvailableSubCommands() {
		return cmd.CommandPath() + " COMMAND [flags]"
	}
	return cmd.UseLine()
}
