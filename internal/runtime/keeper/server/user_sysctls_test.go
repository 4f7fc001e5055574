package server_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/keepertest"
)

func TestUserSysctlsApplyOnlyInTheSandboxsUserNamespace(t *testing.T) {
	const name, path = "user.max_user_namespaces", "/proc/sys/user/max_user_namespaces"
	k := keepertest.Start(t)
	ids := []specs.LinuxIDMapping{{HostID: 3 << 16, Size: 1 << 16}}
	sb := k.Sandbox(t, func(s *keeper.Sandbox) {
		s.UIDMappings, s.GIDMappings, s.Sysctls = ids, ids, map[string]string{name: "654321"}
	})
	if got, err := exec.Command("nsenter", "--user="+sb.UserNS, "cat", path).CombinedOutput(); string(got) != "654321\n" {
		t.Errorf("the sandbox reads %q, %v", got, err)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) == "654321\n" {
		t.Errorf("the host reads %q, %v", got, err)
	}
	for _, c := range []struct {
		ids        []specs.LinuxIDMapping
		name, want string
	}{
		{ids, name, "invalid argument"},
		{ids, "user/missing", "no such file"},
		{ids, "user/../missing", "not in a separate kernel namespace"},
		{nil, "user.missing", "not in a separate kernel namespace"},
	} {
		bad := keeper.Sandbox{ID: "bad", UIDMappings: c.ids, GIDMappings: c.ids, Sysctls: map[string]string{c.name: "many"}}
		if _, err := k.Client.StartSandbox(bounded(t), bad); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", c.name, err, c.want)
		}
	}
}
