package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cluster/datadir"
)

var destructiveCommand = regexp.MustCompile("`proa (down|restore|recover)\\b[^`]*`")

// withSelection appends a reminder to an error message that suggests a destructive command without the flag that
// selected the cluster. Pasted as is, that command would act on the default cluster.
func withSelection(message string, flags *pflag.FlagSet) string {
	lacksSelection := func(command string) bool {
		return !slices.ContainsFunc(selectingFlags, func(flag string) bool { return strings.Contains(command, " --"+flag+" ") })
	}
	if !slices.ContainsFunc(destructiveCommand.FindAllString(message, -1), lacksSelection) {
		return message
	}
	for _, name := range selectingFlags {
		f := flags.Lookup(name)
		if value := f.Value.String(); value != "" && value != f.DefValue && (name == dataDirFlag || value != datadir.DefaultName) {
			return fmt.Sprintf("%s\nOn this host, add --%s %s to select this cluster", message, name, value)
		}
	}
	return message
}
