package kubelet

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/node/cgroup"
	"github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/nodeconfig"
	"github.com/proa-project/proa/internal/node/register"
)

func TestReservedCgroupsAreLimited(t *testing.T) {
	const head = `{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration,
  systemReserved: {cpu: "2", memory: 1Mi, pid: "50"}, kubeReserved: {cpu: "1", memory: 2Mi}, enforceNodeAllocatable: `
	for fields, want := range map[string]string{
		"[pods], systemReservedCgroup: /daemons":                         "",
		"[none], kubeReservedCgroup: /daemons":                           "",
		"[system-reserved], systemReservedCgroup: /daemons":              "cpu.weight=79 memory.max=1048576 pids.max=50",
		"[system-reserved-compressible], systemReservedCgroup: /daemons": "cpu.weight=79",
		"[kube-reserved], kubeReservedCgroup: daemons":                   "cpu.weight=39 memory.max=2097152",
		"[kube-reserved-compressible], kubeReservedCgroup: ../daemons":   "cpu.weight=39",
		"[kube-reserved], kubeReservedCgroup: /missing":                  "FailedNodeAllocatableEnforcement",
		"[kube-reserved]": "FailedNodeAllocatableEnforcement",
	} {
		root := t.TempDir()
		if err := errors.Join(os.WriteFile(root+"/cgroup.controllers", nil, 0o644), os.Mkdir(root+"/daemons", 0o755)); err != nil {
			t.Fatal(err)
		}
		file, ignored, err := nodeconfig.Parse([]byte(head + fields + "}"))
		if err != nil || len(ignored) > 0 {
			t.Fatalf("%s: ignored %v, %v", fields, ignored, err)
		}
		var got []string
		c := reclaimConfig{Log: slog.New(slog.DiscardHandler), Warn: func(reason, _ string) { got = append(got, reason) }}
		if c.Settings, err = nodeconfig.NewSettings(*file, false); err != nil {
			t.Fatal(err)
		}
		if c.Cgroups, err = cgroup.Open(root, "kubepods"); err != nil {
			t.Fatal(err)
		}
		c.enforceReserved()
		written, _ := filepath.Glob(root + "/daemons/*")
		for _, path := range written {
			value, _ := os.ReadFile(path)
			got = append(got, filepath.Base(path)+"="+string(value))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", fields, got, want)
		}
	}
}

type emptyRuntime struct {
	cri.Runtime
	cri.Images
}

func (emptyRuntime) ListImages(context.Context, *runtimeapi.ListImagesRequest) (*runtimeapi.ListImagesResponse, error) {
	return nil, nil
}

func (emptyRuntime) ListContainers(context.Context, *runtimeapi.ListContainersRequest) (*runtimeapi.ListContainersResponse, error) {
	return nil, nil
}

func TestOnlyDiskPressurePrunesTheRegistry(t *testing.T) {
	root := t.TempDir()
	var cache, registry int
	c := reclaimConfig{
		Settings: &nodeconfig.Settings{}, ImagesDir: func() string { return root },
		Runtime: emptyRuntime{}, Images: emptyRuntime{}, Registrar: &register.Registrar{},
		PruneCache:    func(context.Context) error { cache++; return nil },
		PruneRegistry: func(context.Context) { registry++ },
		Log:           slog.New(slog.DiscardHandler),
	}
	err := os.WriteFile(root+"/cgroup.controllers", nil, 0o644)
	if err == nil {
		c.Cgroups, err = cgroup.Open(root, "kubepods")
	}
	if err != nil {
		t.Fatal(err)
	}
	loops, err := newReclaimLoops(c)
	if err != nil {
		t.Fatal(err)
	}

	_, _ = loops.Images.Collect(t.Context(), 1) // it fails to free that byte
	if cache != 1 || registry != 0 {
		t.Errorf("the cache was pruned %d times and the registry %d times, want 1 and 0", cache, registry)
	}
	if err := loops.FreeImages(t.Context()); err != nil || cache == 1 || registry != 0 {
		t.Errorf("after a failed pull, the cache was pruned %d times and the registry %d times, want only the cache (%v)", cache, registry, err)
	}
	if err := loops.RelieveDisk(t.Context()); err != nil || registry != 1 {
		t.Errorf("under disk pressure, the registry was pruned %d times, want once (%v)", registry, err)
	}
}
