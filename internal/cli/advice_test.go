package cli

import (
	"strings"
	"testing"
)

func TestDestructiveAdviceNamesTheSelectedCluster(t *testing.T) {
	for _, c := range []struct{ args, message, want string }{
		{"--data-dir /srv/a", "run `proa down --purge` first", "add --data-dir /srv/a "},
		{"--name dev", "`proa down --name dev`, then `proa restore latest`", "add --name dev "},
		{"--name dev", "run `proa down --purge --name dev`", ""},
		{"--name dev", "run `proa list`", ""},
		{"--name default", "run `proa down`", ""},
		{"", "run `proa down`", ""},
	} {
		flags := newRoot(Servers{}).PersistentFlags()
		if err := flags.Parse(strings.Fields(c.args)); err != nil {
			t.Fatal(err)
		}
		added, kept := strings.CutPrefix(withSelection(c.message, flags), c.message)
		if !kept || !strings.Contains(added, c.want) || c.want == "" && added != "" {
			t.Errorf("%q with %q: added %q, want %q", c.message, c.args, added, c.want)
		}
	}
}
