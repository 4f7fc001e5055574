package node

import (
	"context"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/runtime/crifake"
)

// runUntilShutdown starts a pod and then stops the agent, as a host shutdown does.
func (f *fixture) runUntilShutdown(p *v1.Pod) {
	f.start()
	f.create(p)
	f.eventually("the pod is ready", func() bool { return f.ready(p.Name) })
	f.kill()
}

func TestHostShutdownRunsSidecarHooksFirstAndStopsSidecarsLast(t *testing.T) {
	f := newFixture(t)
	sidecar := func(name string) v1.Container {
		hook := &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: []string{"drain"}}}
		return v1.Container{Name: name, Image: "busybox", RestartPolicy: new(v1.ContainerRestartPolicyAlways), Lifecycle: &v1.Lifecycle{PreStop: hook}}
	}
	p := pod("web", v1.Container{Name: "main"})
	p.Spec.InitContainers = []v1.Container{sidecar("first"), sidecar("second")}
	f.runtime.Script("main", crifake.Program{IgnoreTerm: true})
	f.runUntilShutdown(p)
	ids := map[string]string{}
	for _, c := range f.containers() {
		ids[c.Metadata.Name] = c.Id
	}

	done := make(chan error, 1)
	go func() { done <- f.agent.StopContainers(context.Background(), p, time.Minute) }()
	f.eventually("both hooks run while main is stopping", func() bool {
		return len(f.runtime.Calls("ExecSync")) == 2 && len(f.runtime.Calls("StopContainer")) == 1
	})
	f.runtime.Exit(ids["main"], 0)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, call := range f.runtime.Calls("StopContainer") {
		got = append(got, call.Req.(*runtimeapi.StopContainerRequest).ContainerId)
	}
	if want := []string{ids["main"], ids["second"], ids["first"]}; !slices.Equal(got, want) {
		t.Errorf("stopped %v, want %v", got, want)
	}
}

func TestHostShutdownGrantsTheMinimumGracePeriod(t *testing.T) {
	f, p := newFixture(t), pod("web", v1.Container{Name: "main"})
	f.runUntilShutdown(p)
	if err := f.agent.StopContainers(t.Context(), p, 0); err != nil {
		t.Fatal(err)
	}
	if got := f.runtime.Calls("StopContainer")[0].Req.(*runtimeapi.StopContainerRequest).Timeout; got != 2 {
		t.Errorf("the timeout is %d s, want 2 s", got)
	}
}
