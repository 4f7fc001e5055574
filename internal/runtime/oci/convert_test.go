package oci

import (
	"testing"

	"github.com/opencontainers/runc/libcontainer/configs"
	"github.com/opencontainers/runtime-spec/specs-go"
)

func TestUserNamespaceDoesNotChangeOtherContainersDevices(t *testing.T) {
	mapping := []specs.LinuxIDMapping{{HostID: 65536, Size: 65536}}
	shifted := specs.Linux{Namespaces: []specs.LinuxNamespace{{Type: specs.UserNamespace}}, UIDMappings: mapping, GIDMappings: mapping}
	var all []*configs.Config
	for _, linux := range []specs.Linux{{}, shifted, {}} {
		config, err := convert("c", &specs.Spec{Root: &specs.Root{Path: "/rootfs"}, Linux: &linux})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, config)
	}
	for i, want := range []uint32{0, 65536, 0} {
		if d := all[i].Devices[0]; d.Uid != want || d.Gid != want {
			t.Errorf("container %d: %s belongs to %d:%d, want %d", i, d.Path, d.Uid, d.Gid, want)
		}
	}
}
