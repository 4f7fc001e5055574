package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
)

func TestUpPassesItsFlagsToTheServer(t *testing.T) {
	root := &cobra.Command{Use: "proa"}
	root.PersistentFlags().String("data-dir", "", "")
	var c config.Config
	var got []string
	up := &cobra.Command{Use: "up", Run: func(cmd *cobra.Command, _ []string) {
		got = serverArguments("server", layout.Layout{Data: "/abs/data"}, cmd.Flags())
	}}
	serverFlags(up, &c)
	root.AddCommand(up)
	root.SetArgs([]string{"up", "--data-dir", "data", "--api-port", "7000", "--node-labels", "a=b,c=d", "--etcd-servers=https://e1", "--etcd-servers", "https://e2", "--etcd-cafile", "/elsewhere/../ca.crt"})
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	want := []string{"server", "--data-dir", "/abs/data", "--api-port=7000", "--etcd-cafile=/ca.crt", "--etcd-servers=https://e1", "--etcd-servers=https://e2", "--node-labels=a=b", "--node-labels=c=d"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The server runs in another directory than who starts it.
func TestFilesBecomeAbsolute(t *testing.T) {
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for in, want := range map[string]string{"": "", "-": "-", "/a/b": "/a/b", "ca.crt": filepath.Join(here, "ca.crt"), "./x/../y": filepath.Join(here, "y")} {
		var f file
		if err := f.Set(in); err != nil || f.String() != want {
			t.Errorf("%q became %q, %v", in, f, err)
		}
	}
}

// Every user who may read /flagz would see them.
func TestSecretsAreNotAmongTheShownFlags(t *testing.T) {
	cmd := newAgent(nil, nil)
	if err := cmd.ParseFlags([]string{"--token=s3cret", "--manifest-url-header=Authorization:s3cret", "--max-pods=7"}); err != nil {
		t.Fatal(err)
	}
	flags := flagsOf(cmd).GetFlagz()
	if flags["max-pods"] != "7" || strings.Contains(fmt.Sprint(flags), "s3cret") {
		t.Errorf("%v", flags)
	}
}
