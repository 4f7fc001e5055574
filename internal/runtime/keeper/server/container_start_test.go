package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/cgroup"
)

func TestCPULimitHoldsWhenTheCommandStarts(t *testing.T) {
	s := &Server{store: store{t.TempDir()}, cgroups: cgroup.Hierarchies{Unified: t.TempDir()}, events: newBroadcaster()}
	c := &containerEntry{id: "c", record: containerRecord{Quota: 25_000, Status: keeper.ContainerStatus{Cgroup: "/c"}}}
	group := filepath.Join(s.cgroups.Unified, "c")
	for _, dir := range []string{group, s.store.containerDir(c.id)} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	err := s.runCommand(c, func() (bool, error) {
		if limit, err := os.ReadFile(filepath.Join(group, "cpu.max")); string(limit) != "25000 100000" {
			t.Errorf("the command starts with the limit %q, %v", limit, err)
		}
		return true, nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
