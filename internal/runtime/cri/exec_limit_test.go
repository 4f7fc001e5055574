package cri

import (
	"testing"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/kube/execoutput"
)

func TestExecSyncKeepsOnlyTheOutputThatTheCallerNeeds(t *testing.T) {
	f := newFixture(t)
	id := f.runContainer(f.runPod("p"), "c", "sh", "-c", "sleep 1000")
	resp, err := f.ExecSync(execoutput.WithLimit(background, 4), &runtimeapi.ExecSyncRequest{ContainerId: id, Cmd: []string{"sh", "-c", "echo 123456789; exit 3"}})
	if err != nil || string(resp.Stdout) != "1234" || resp.ExitCode != 3 {
		t.Errorf("got %v, %v", resp, err)
	}
}
