package cli

import (
	"io"
	"strings"
	"testing"
)

func TestCommandsOfOtherToolsWorkOrNameTheEquivalent(t *testing.T) {
	for line, want := range map[string]string{
		"create cluster --name dev": "`proa up [",
		"cluster create dev":        "`proa up [",
		"delete":                    "`proa down --purge",
		"--name dev delete cluster": "`proa down --purge",
		"get clusters":              "`proa list`",
		"get pods":                  "`proa kubectl`",
		"load docker-image app":     "`proa image load`",
	} {
		if err := explainUnknown(newRoot(Servers{}), strings.Fields(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("proa %s: got %v, want %s", line, err, want)
		}
	}
	for _, line := range []string{"", "kubectl get pods", "help up", "__complete get", "runtime"} {
		if err := explainUnknown(newRoot(Servers{}), strings.Fields(line)); err != nil {
			t.Errorf("proa %s: %v", line, err)
		}
	}
	for line, want := range map[string]string{"stop dev": "--name dev", "start proa.yaml": "-f proa.yaml", "up --reset max-pods": "--reset=max-pods"} {
		cmd := parsedCommand(t, strings.Fields(line)...)
		if err := cmd.ValidateArgs(cmd.Flags().Args()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("proa %s: got %v, want %s", line, err, want)
		}
	}
}

func TestCompletionOffersClusters(t *testing.T) {
	withNamedClusters(t, "t-dev", "t-env")
	for line, want := range map[string]string{"down --name t-": "t-dev\nt-env\n", "kubeconfig --cluster t-d": "t-dev\n", "kubeconfig --name t-": ""} {
		var out strings.Builder
		root := newRoot(Servers{})
		root.SetOut(&out)
		root.SetErr(io.Discard)
		root.SetArgs(strings.Fields("__complete " + line))
		if err := root.ExecuteContext(t.Context()); err != nil || !strings.HasPrefix(out.String(), want+":") {
			t.Errorf("proa %s: got %q, %v", line, &out, err)
		}
	}
}
