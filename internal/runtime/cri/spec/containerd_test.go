package spec

import (
	"slices"
	"testing"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func TestMisspelledCapabilitiesGrantNothingAndDoNotFail(t *testing.T) {
	in := plain()
	in.Config.Linux.SecurityContext.Capabilities = &runtimeapi.Capability{
		AddCapabilities: []string{"FLY", "CAP_SYS_ADMIN", "net_admin"}, DropCapabilities: []string{"ALL", "SWIM"},
	}
	s, err := Build(in)
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Process.Capabilities.Bounding; !slices.Equal(got, []string{"CAP_NET_ADMIN"}) {
		t.Errorf("capabilities = %v, want only CAP_NET_ADMIN", got)
	}
}

func TestImageOverridesTheRuntimesVariables(t *testing.T) {
	in := plain()
	in.Config.Tty, in.Image.Env = true, []string{"HOSTNAME=image", "TERM=image"}
	if got := environment(&in); !slices.Contains(got, "HOSTNAME=image") || !slices.Contains(got, "TERM=image") {
		t.Errorf("environment = %v", got)
	}
}

func TestAmbientCapabilitiesAreIgnored(t *testing.T) {
	in := plain()
	in.Config.Linux.SecurityContext.Capabilities = &runtimeapi.Capability{AddAmbientCapabilities: []string{"NET_BIND_SERVICE", "NET_ADMIN"}}
	s, err := Build(in)
	if err != nil {
		t.Fatal(err)
	}
	if c := s.Process.Capabilities; len(c.Ambient) > 0 || len(c.Inheritable) > 0 || slices.Contains(c.Bounding, "CAP_NET_ADMIN") {
		t.Errorf("capabilities = %+v, want the defaults", c)
	}
}

func TestEmptyEntrypointRunsTheCmd(t *testing.T) {
	in := plain()
	in.Config.Command, in.Config.Args = nil, nil
	in.Image.Entrypoint, in.Image.Cmd = []string{""}, []string{"app"}
	if got, err := arguments(&in); err != nil || !slices.Equal(got, []string{"app"}) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestImageVariablesWithoutAValueAreUnset(t *testing.T) {
	in := plain()
	in.Image.Env = []string{"FOO", "", "A="}
	if got := environment(&in); slices.Contains(got, "FOO") || slices.Contains(got, "") || !slices.Contains(got, "A=") {
		t.Errorf("got %q", got)
	}
}

func TestTheUsersOwnGroupIsNotSupplementary(t *testing.T) {
	in := Input{Passwd: []byte("root:x:0:0::/:\n"), Group: []byte("root:x:0:root\nwheel:x:10:root\n")}
	u, err := lookup(&in, "0")
	if err != nil {
		t.Fatal(err)
	}
	if got := memberships(&in, u); !slices.Equal(got, []int{10}) {
		t.Errorf("got %v", got)
	}
}
