package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
)

func parsedCommand(t *testing.T, args ...string) *cobra.Command {
	t.Helper()
	cmd, flags, err := newRoot(Servers{}).Find(args)
	if err == nil {
		err = cmd.ParseFlags(flags)
	}
	if err != nil {
		t.Fatalf("proa %v: %v", args, err)
	}
	return cmd
}

func settingsFile(t *testing.T, lines string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "proa.yaml")
	if err := os.WriteFile(path, []byte("apiVersion: proa.dev/v1alpha1\nkind: Cluster\n"+lines), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// exampleFor returns a value other than the default that a flag of `up` accepts.
func exampleFor(t *testing.T, name string) string {
	t.Helper()
	for _, example := range []string{"ingress", "5007", "3", "7s", "10.7.0.0/16", "10.7.0.1", "true", "false"} {
		f := parsedCommand(t, "up").Flag(name)
		if f.Value.Set(example) == nil && example != f.DefValue {
			return example
		}
	}
	t.Fatalf("add an example that --%s accepts", name)
	return ""
}

func TestEveryFlagOfUpHasAKeyAndSurvivesSaving(t *testing.T) {
	parsedCommand(t, "up").Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name == fileFlag || f.Name == resetFlag || f.Hidden {
			return
		}
		example := exampleFor(t, f.Name)
		if f.Name == dataDirFlag {
			example = "/" + example
		}
		source := settingSources{file: settingsFile(t, f.Name+": "+example)}
		fromFile := parsedCommand(t, "up", "--file", source.file)
		if err := source.load(fromFile, &config.Config{}); err != nil {
			t.Fatal(err)
		}
		t.Chdir(filepath.Dir(source.file)) // only now: paths in the file do not depend on the working directory
		want := parsedCommand(t, "up", "--"+f.Name+"="+example).Flag(f.Name).Value.String()
		if got := fromFile.Flag(f.Name); !got.Changed || got.Value.String() != want {
			t.Errorf("%s: the key gives %q, the flag %q", f.Name, got.Value, want)
		}
		if slices.Contains(commandFlags, f.Name) {
			return
		}
		args := serverArguments("server", layout.Layout{Data: "/data"}, fromFile.Flags())
		saved, _ := settings.ParseCommand(layout.Layout{}, args)
		later := parsedCommand(t, "up")
		if err := saved.Flags.Fill(later.Flags()); err != nil {
			t.Error(err)
		}
		for _, cmd := range []*cobra.Command{parsedCommand(t, args...), later} {
			if got := cmd.Flag(f.Name).Value.String(); got != want {
				t.Errorf("%s: `%s` gets %q, want %q", f.Name, cmd.CommandPath(), got, want)
			}
		}
		if hidden := f.Annotations["classified"] != nil; hidden != settings.IsSecret(f.Name) {
			t.Errorf("%s: keepSecret and settings.IsSecret disagree", f.Name)
		}
	})
}

func TestFlagsOverrideTheFile(t *testing.T) {
	source := settingSources{file: settingsFile(t, "name: dev\nmax-pods: 7\nnode-labels: [a=b]\npod-mtu: 1400")}
	cmd := parsedCommand(t, "up", "-f", source.file, "--data-dir=/srv", "--max-pods=8", "--node-labels=c=d")
	err := source.load(cmd, &config.Config{})
	if got := settings.FromFlags(cmd.Flags()).String(); err != nil || got != "--data-dir=/srv --file="+source.file+" --max-pods=8 --node-labels=c=d --pod-mtu=1400" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestAnInvalidFileIsRejectedBeforeTheClusterIsSelected(t *testing.T) {
	for _, line := range []string{
		"max-pods: -1", "api-port: 70000", "addons: nginx", "pod-mtu: 5", "node-labels: [a]", "node-name: A_b", "eviction-hard: [disk<1]",
		"images: [missing.tar]", "images: [UPPER]", "manifest-url-header: s3cret", "registries: {a.test: {pasword: s3cret}}", "file: other.yaml",
	} {
		cmd := newUp(func() (layout.Layout, error) { return layout.Layout{}, os.ErrInvalid })
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs([]string{"-f", settingsFile(t, line)})
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), "proa.yaml: line 3: ") || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}
