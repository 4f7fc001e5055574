package spec

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/opencontainers/runtime-spec/specs-go"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func mountsOf(t *testing.T, in Input) map[string]specs.Mount {
	t.Helper()
	s, err := Build(in)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]specs.Mount{}
	for _, m := range s.Mounts {
		out[m.Destination] = m
	}
	return out
}

func TestAVolumeAtDevIsNotCovered(t *testing.T) {
	for propagation, want := range map[runtimeapi.MountPropagation][]string{
		runtimeapi.MountPropagation_PROPAGATION_PRIVATE:       {"/dev/shm"},
		runtimeapi.MountPropagation_PROPAGATION_BIDIRECTIONAL: nil,
	} {
		in := plain()
		in.Config.Mounts = []*runtimeapi.Mount{{HostPath: "/dev", ContainerPath: "/dev/", Propagation: propagation}}
		var got []string
		for at := range mountsOf(t, in) {
			if strings.HasPrefix(at, "/dev/") {
				got = append(got, at)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", propagation, got, want)
		}
	}
}

func TestTheHostsSysIsReadOnlyThroughout(t *testing.T) {
	in := plain()
	in.Sandbox.UserNS, in.Sandbox.NetNS = "/run/userns/1", ""
	if sys := mountsOf(t, in)["/sys"]; !slices.Contains(sys.Options, "rro") {
		t.Errorf("%+v", sys)
	}
}

func TestPrivilegedContainerKeepsTheHostsCgroupOptions(t *testing.T) {
	in := plain()
	in.Config.Linux.SecurityContext.Privileged = true
	in.Host.CgroupV2, in.Host.CgroupOptions = true, []string{"nsdelegate"}
	if cgroups := mountsOf(t, in)["/sys/fs/cgroup"]; !slices.Contains(cgroups.Options, "nsdelegate") {
		t.Errorf("%+v", cgroups)
	}
}

func TestNULIsRejected(t *testing.T) {
	for name, change := range map[string]func(*runtimeapi.ContainerConfig){
		"argument": func(c *runtimeapi.ContainerConfig) { c.Args = []string{"secret\x00"} },
		"variable": func(c *runtimeapi.ContainerConfig) {
			c.Envs = []*runtimeapi.KeyValue{{Key: "K", Value: []byte("secret\x00")}}
		},
		"workingDir": func(c *runtimeapi.ContainerConfig) { c.WorkingDir = "/a\x00b" },
		"mountPath":  func(c *runtimeapi.ContainerConfig) { c.Mounts = []*runtimeapi.Mount{{ContainerPath: "/proc\x00/a"}} },
	} {
		in := plain()
		change(in.Config)
		if _, err := Build(in); !errors.Is(err, ErrInvalid) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
