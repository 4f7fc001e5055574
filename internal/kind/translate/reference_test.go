package translate

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/sys/doctest"
)

var update = flag.Bool("update", false, "rewrite the manual's list of keys")

// sections has the manual's heading for each scope. The fields that v1beta4 added are listed with their document.
var sections = []struct{ scope, heading string }{
	{"ClusterConfiguration", "ClusterConfiguration"},
	{"InitConfiguration", "InitConfiguration"},
	{"JoinConfiguration", "JoinConfiguration"},
	{"KubeletConfiguration", "KubeletConfiguration"},
	{"KubeProxyConfiguration", "KubeProxyConfiguration"},
	{"apiServer", "Flags of the API server"},
	{"controllerManager", "Flags of the controller manager"},
	{"scheduler", "Flags of the scheduler"},
	{"kubelet", "Flags of the kubelet"},
	{"etcd", "Flags of etcd"},
	{"extraEnvs", "Environment variables"},
	{"feature-gates", "Feature gates in patches"},
	{"Pod", "Patches of the components' pods"},
	{"containerd", "containerd's keys"},
	{"containerd/tables", "containerd's tables"},
}

// results has the manual's term for each decision, in the order of its rows.
var results = []struct {
	term      string
	decisions []decision
}{
	{"applied", []decision{translated}},
	{"fixed", []decision{only}},
	{"ignored, with a note", []decision{tuning, unserved, noted}},
	{"ignored", []decision{unused}},
	{"rejected", []decision{rejected}},
}

func TestReferenceIsUpToDate(t *testing.T) {
	unlisted := maps.Clone(scopes())
	var tables []string
	for _, section := range sections {
		tables = append(tables, "### "+section.heading+"\n\n"+tableOf(documentScope(section.scope, "")))
		delete(unlisted, section.scope)
		delete(unlisted, section.scope+"/v1beta4")
	}
	for name := range unlisted {
		t.Errorf("the scope %s needs a heading in sections", name)
	}
	doctest.Check(t, "docs/reference/gates.md", "## Keys of the patches", strings.Join(tables, "\n"), *update)
}

func tableOf(s scope) string {
	var table strings.Builder
	table.WriteString("| result | keys |\n|---|---|\n")
	for _, result := range results {
		var keys []string
		for _, r := range s {
			if slices.Contains(result.decisions, r.decision) {
				keys = append(keys, describe(r))
			}
		}
		if len(keys) > 0 {
			slices.Sort(keys)
			fmt.Fprintf(&table, "| %s | %s |\n", result.term, strings.Join(keys, ", "))
		}
	}
	return table.String()
}

func describe(r row) string {
	switch r.decision {
	case only:
		return fmt.Sprintf("`%s` (`%s`)", r.name, strings.Join(r.words, "` or `"))
	case noted:
		return fmt.Sprintf("`%s` (%s)", r.name, strings.Join(r.words, " "))
	}
	return "`" + r.name + "`"
}
