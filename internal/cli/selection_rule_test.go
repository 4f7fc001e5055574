package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/driver"
)

// What a command selects if it names no cluster while kubectl's current context is t-dev.
const (
	usesContext = "t-dev"
	usesDefault = "default"
	needsName   = "error"
	takesNone   = ""
)

// commandsByRule has a row for every command.
var commandsByRule = map[string][]string{
	usesContext: {
		"status", "settings", "restart", "resume", "quickstart", "why", "timeline", "ui", "doctor", "support-bundle", "kubectl", "backup",
		"image load", "image import", "image pull", "image ls", "image rm", "image prune", "volume ls", "volume move",
		"image cache info", "image cache prune", "image cache save", "image cache restore",
		"node add", "node list", "node exec", "node start", "node stop", "token create", "pod-cidr add", "pod-cidr list",
		"kubeconfig", "credential list", "credential revoke", "keys rotate", "keys status", "keys retire",
		"drill errors", "drill slow", "drill stale", "drill crash", "drill partition", "drill explore",
	},
	usesDefault: {"up", "server", "join", "agent", "runtime"},
	needsName:   {"down", "restore", "recover", "node remove", "node shutdown"},
	takesNone:   {"list", "version", "kind", "envtest"},
}

// clusterOfCommand returns the name of the cluster that a command selects after some flags, or needsName.
func clusterOfCommand(t *testing.T, path string, flags ...string) string {
	t.Helper()
	tree, _ := newCommands(Servers{}, driver.New)
	tree.Root.SetErr(io.Discard)
	tree.Root.SetOut(io.Discard)
	cmd, _, err := tree.Root.Find(strings.Fields(path))
	if err != nil {
		t.Fatal(err)
	}

	got := needsName
	onlyFind := func(opened command.Host, _ context.Context, _ []string) error {
		if opened.(onHost).selected.FollowsKubeconfig {
			got = datadir.NameOf(kubeconfig.Entries(kubeconfig.DefaultFiles())[0].DataDir)
		} else if l, err := opened.(onHost).find(); err == nil {
			got = datadir.NameOf(l.Data)
		}
		return nil
	}
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return tree.Run(cmd, args, command.Action{OnHost: onlyFind})
	}
	if err := tree.Execute(t.Context(), append(flags, strings.Fields(path)...)); err != nil {
		t.Fatalf("proa %v %s: %v", flags, path, err)
	}
	return got
}

// withContext makes the cluster in dir the current context of ~/.kube/config.
func withContext(t *testing.T, dir, namespace string) {
	t.Helper()
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("KUBECONFIG", "")
	t.Setenv("SUDO_UID", "")
	if err := os.Mkdir(filepath.Join(home, ".kube"), 0o700); err != nil {
		t.Fatal(err)
	}
	access := kubeconfig.Access{DataDir: dir, Server: "https://127.0.0.1:1"}
	names := kubeconfig.Names{Context: "mine", User: "me", Namespace: namespace}
	if err := kubeconfig.Write(filepath.Join(home, ".kube", "config"), access, names); err != nil {
		t.Fatal(err)
	}
}

func TestEveryCommandHasARuleForItsCluster(t *testing.T) {
	for queue := newRoot(Servers{}).Commands(); len(queue) > 0; queue = append(queue[1:], queue[0].Commands()...) {
		rows := 0
		for _, paths := range commandsByRule {
			if slices.Contains(paths, command.Path(queue[0])) {
				rows++
			}
		}
		if command.EffectOf(queue[0]) != "" && rows != 1 {
			t.Errorf("commandsByRule has %d rows for `%s`, want 1", rows, queue[0].CommandPath())
		}
	}
}

func TestEveryCommandSelectsItsClusterByTheRule(t *testing.T) {
	withContext(t, filepath.Join(withNamedClusters(t, "t-dev", "t-other"), "t-dev"), "")
	if err := os.Mkdir(datadir.User(), 0o700); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(os.Getenv("HOME"), ".kube", "config")

	for _, rule := range []string{usesContext, usesDefault, needsName} {
		for _, path := range commandsByRule[rule] {
			for _, c := range []struct{ kubeconfig, variable, flag, want string }{
				{want: rule},
				{kubeconfig: file, want: rule},
				{variable: "t-other", want: "t-other"},
				{variable: "t-other", flag: "--name=default", want: "default"},
				{kubeconfig: file, flag: "--cluster=t-other", want: "t-other"},
			} {
				t.Setenv("KUBECONFIG", c.kubeconfig)
				t.Setenv(datadir.NameEnv, c.variable)
				if got := clusterOfCommand(t, path, strings.Fields(c.flag)...); got != c.want {
					t.Errorf("proa %s with %+v selects %q", path, c, got)
				}
			}
		}
	}
}

func TestTheOwnerWorksInTheNamespaceOfTheContext(t *testing.T) {
	l := layout.Layout{Data: t.TempDir()}
	own := kubeconfig.Access{DataDir: l.Data, Server: "https://127.0.0.1:2"}
	if err := kubeconfig.Write(l.Kubeconfig(), own, kubeconfig.OwnNames(l.Kubeconfig())); err != nil {
		t.Fatal(err)
	}
	withContext(t, l.Data, "trial")

	if got := namespaceOf(l); got != "trial" {
		t.Errorf("proa's commands use the namespace %q, want trial", got)
	}
	if err := useAsOwner(l); err != nil {
		t.Fatal(err)
	}
	config, err := kubeconfig.Source{}.Config()
	if got := (kubeconfig.Source{}).Namespace(); err != nil || got != "trial" || config.Host != own.Server {
		t.Errorf("kubectl gets the namespace %q and %v, %v; want trial and %s", got, config, err, own.Server)
	}
}

func TestKubectlLooksUpANamedContextInTheCallersFile(t *testing.T) {
	withContext(t, filepath.Join(withNamedClusters(t, "t-dev", "t-other"), "t-dev"), "")
	for _, c := range []struct {
		variable, line string
		want           bool
	}{
		{"", "get pods", false},
		{"", "--context mine get pods", true},
		{"", "get pods --context=proa", true}, // the name in every data directory's file
		{"", "-n shop config use-context proa", true},
		{"", "exec web -- kubectl config use-context mine", false},
		{"", "--name t-other --context mine get pods", false},
		{"t-other", "--context mine get pods", true},
		{"t-other", "config use-context mine", true},
		{"t-other", "--context proa get pods", false},
	} {
		t.Setenv(datadir.NameEnv, c.variable)
		tree, _ := newCommands(Servers{}, driver.New)
		cmd, _, err := tree.Root.Find([]string{"kubectl"})
		if err != nil {
			t.Fatal(err)
		}

		got := !c.want
		onlyDecide := func(opened command.Host, _ context.Context, args []string) error {
			got = opened.(onHost).namesCallersContext(args)
			return nil
		}
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			return tree.Run(cmd, args, command.Action{OnHost: onlyDecide})
		}
		if err := tree.Execute(t.Context(), strings.Fields("kubectl "+c.line)); err != nil || got != c.want {
			t.Errorf("%+v: got %t, %v", c, got, err)
		}
	}
}

func TestKubectlRejectsFlagsThatNameDifferentClusters(t *testing.T) {
	dev, other := layout.Layout{Data: t.TempDir()}, layout.Layout{Data: t.TempDir()}
	withContext(t, dev.Data, "")
	for line, differs := range map[string]bool{
		"--context mine get pods":            true,
		"get pods --context=mine":            true,
		"--context proa get pods":            false, // only the data directory's file has it
		"exec web -- kubectl --context mine": false,
	} {
		if err := checkContexts(other, strings.Fields(line)); (err != nil) != differs {
			t.Errorf("%s, for another cluster: got %v, want an error: %t", line, err, differs)
		}
		if err := checkContexts(dev, strings.Fields(line)); err != nil {
			t.Errorf("%s, for the context's cluster: %v", line, err)
		}
	}
}
