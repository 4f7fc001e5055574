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

func TestNULInAMountPathIsRejected(t *testing.T) {
	in := plain()
	in.Config.Mounts = []*runtimeapi.Mount{{ContainerPath: "/proc\x00/a"}}
	if _, err := Build(in); !errors.Is(err, ErrInvalid) {
		t.Errorf("got %v", err)
	}
}

func TestAVolumeAtSysKeepsItsCgroups(t *testing.T) {
	for _, c := range []struct {
		readOnly, privileged, supported bool
		option                          string
		covered                         bool
	}{
		{supported: true, option: "rw"},
		{readOnly: true, supported: true, option: "rro"},
		{readOnly: true, option: "ro", covered: true},
		{readOnly: true, privileged: true, supported: true, option: "ro"},
	} {
		for _, path := range []string{"/sys", "/sys/fs"} {
			in := plain()
			in.RecursiveReadOnly, in.Config.Linux.SecurityContext.Privileged = c.supported, c.privileged
			in.Config.Mounts = []*runtimeapi.Mount{{HostPath: path, ContainerPath: path, Readonly: c.readOnly}}
			mounts := mountsOf(t, in)
			if _, covered := mounts["/sys/fs/cgroup"]; covered != c.covered || !slices.Contains(mounts[path].Options, c.option) {
				t.Errorf("%s, %+v: got options %v, covered %t", path, c, mounts[path].Options, covered)
			}
		}
	}
}
