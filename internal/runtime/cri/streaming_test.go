package cri

import (
	"strings"
	"testing"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func TestAttachAcceptsAnIDPrefix(t *testing.T) {
	f := newFixture(t)
	config := containerConfigFor("c", "sh", "-c", "sleep 1000")
	config.Stdin = true // EOF on the client's input ends the session
	created, err := f.CreateContainer(background, &runtimeapi.CreateContainerRequest{PodSandboxId: f.runPod("p"), Config: config})
	must(t, err)
	_, err = f.StartContainer(background, &runtimeapi.StartContainerRequest{ContainerId: created.ContainerId})
	must(t, err)
	must(t, streams{f.Service}.Attach(t.Context(), created.ContainerId[:13], strings.NewReader(""), nil, nil, false, nil))
}
