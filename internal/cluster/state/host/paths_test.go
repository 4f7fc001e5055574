package host

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/plan"
)

// newListedNode returns the configuration of a node that has never started.
func newListedNode(t *testing.T, list string, placement plan.Placement) config.Config {
	t.Helper()
	l := layout.Layout{Data: t.TempDir(), Run: t.TempDir()}
	if err := os.Mkdir(l.Node(), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(l.Data, filepath.Join(list, filepath.Base(l.Data))); err != nil {
		t.Fatal(err)
	}
	return config.Config{Layout: l, Plan: plan.Plan{Placement: placement}}
}

func TestOnlyAHostsFirstNodeGetsItsPaths(t *testing.T) {
	for name, c := range map[string]struct {
		facts nodeFacts
		want  Paths
	}{
		"the first node":                     {nodeFacts{}, HostsPaths},
		"a second cluster":                   {nodeFacts{taken: true}, OwnPaths},
		"a local node or isolated cluster":   {nodeFacts{nested: true}, OwnPaths},
		"one that asks for the host's":       {nodeFacts{nested: true, taken: true, setting: new(false)}, HostsPaths},
		"one with the host's runtime":        {nodeFacts{taken: true, external: true}, HostsPaths},
		"the first, if the setting is reset": {nodeFacts{setting: new(true)}, HostsPaths},
	} {
		if got := choosePaths(c.facts); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestANodeKeepsItsPaths(t *testing.T) {
	list := t.TempDir()
	expect := func(what string, c config.Config, want Paths) {
		t.Helper()
		if got, err := openPaths(list, c, config.Cluster{}, false, nil); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", what, got, err, want)
		}
	}

	old := newListedNode(t, list, plan.Namespaces)
	if err := os.Mkdir(old.Layout.Journal(), 0o700); err != nil {
		t.Fatal(err)
	}
	expect("a node of an earlier release", old, HostsPaths)

	second := newListedNode(t, list, plan.Host)
	expect("a new cluster, while that one is stopped", second, OwnPaths)
	if err := os.RemoveAll(old.Layout.Data); err != nil {
		t.Fatal(err)
	}
	expect("the same, once it is alone", second, OwnPaths)
}

func TestARestoredNodeGetsTheHostsPathsOnceTheOriginalIsGone(t *testing.T) {
	list := t.TempDir()
	original, restored := newListedNode(t, list, plan.Host).Layout, newListedNode(t, list, plan.Host).Layout
	for _, l := range []layout.Layout{original, restored} {
		if err := (config.Cluster{Mark: layout.CurrentMark(), ID: "same", Node: "n"}).Save(l.Cluster()); err != nil {
			t.Fatal(err)
		}
	}
	started := newListedNode(t, t.TempDir(), plan.Host).Layout
	if err := SetPaths(started, OwnPaths); err != nil {
		t.Fatal(err)
	}
	purged := layout.Layout{Data: filepath.Join(t.TempDir(), "worker"), Run: filepath.Join(t.TempDir(), "run")}

	for _, want := range []Paths{"", HostsPaths} {
		if err := restorePaths(list, restored, []layout.Layout{started, purged}); err != nil {
			t.Fatal(err)
		}
		if got, err := PathsOf(purged); err != nil || got != want {
			t.Errorf("a purged node: got %q, %v; want %q", got, err, want)
		}
		if got, err := PathsOf(started); err != nil || got != OwnPaths {
			t.Errorf("a node that has chosen: got %q, %v; want %q", got, err, OwnPaths)
		}
		if err := os.RemoveAll(original.Data); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheDefaultClusterChoosesAgainAfterAnEphemeralOne(t *testing.T) {
	for hadData, last := range map[bool]Paths{false: HostsPaths, true: OwnPaths} {
		list := t.TempDir()
		ephemeral, usual := newListedNode(t, list, plan.Host), newListedNode(t, list, plan.Host)
		err := errors.Join(SetPaths(ephemeral.Layout, HostsPaths), StorePlan(ephemeral.Layout, plan.Plan{Lifetime: plan.Ephemeral}))
		keeper, hasData := usual.Layout.KeeperSocket(), false
		expect := func(when string, change error, want Paths) {
			t.Helper()
			got, err := openPaths(list, usual, config.Cluster{}, true, func() bool { return hasData })
			if err := errors.Join(change, err); err != nil || got != want {
				t.Fatalf("%s, data %t: got %q, %v; want %q", when, hadData, got, err, want)
			}
		}

		expect("at its first start", err, OwnPaths)
		expect("while the ephemeral cluster runs", nil, OwnPaths)
		hasData = hadData
		expect("while its pods run", errors.Join(os.RemoveAll(ephemeral.Layout.Data), os.WriteFile(keeper, nil, 0o600)), OwnPaths)
		hasData = false
		expect("with neither pods nor data", os.Remove(keeper), last)
	}
}

func TestACorruptChoiceIsReportedAndNeverGuessed(t *testing.T) {
	for _, text := range []string{"", "ow", "own def", "host deferred\n", "\x8f\x00 deferred"} {
		list := t.TempDir()
		node := newListedNode(t, list, plan.Host)
		file := pathsFile(node.Layout)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		if err := restorePaths(list, node.Layout, []layout.Layout{node.Layout}); err != nil {
			t.Errorf("%q: a restore fails with %v, want it to leave the report to the start", text, err)
		}
		if !usesHostsPaths(node.Layout.Data) {
			t.Errorf("%q: a new cluster gets the host's paths, though this one may have them", text)
		}
		got, err := openPaths(list, node, config.Cluster{}, false, nil)
		if !errors.Is(err, errCorruptPaths) {
			t.Fatalf("%q: got %q, %v; want an error about the file", text, got, err)
		}
		for _, want := range []string{file, `"host"`, `"own"`, "`proa up`"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q: got %q, want it to contain %s", text, err, want)
			}
		}

		if err := os.WriteFile(file, []byte("own"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := openPaths(list, node, config.Cluster{}, false, nil); err != nil || got != OwnPaths {
			t.Errorf("%q, after the remedy: got %q, %v; want %q", text, got, err, OwnPaths)
		}
	}
}
