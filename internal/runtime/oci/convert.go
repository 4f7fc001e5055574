package oci

import (
	"sync"

	"github.com/opencontainers/runc/libcontainer/configs"
	"github.com/opencontainers/runc/libcontainer/specconv"
	"github.com/opencontainers/runtime-spec/specs-go"
)

// allowedDevices guards the Uid and Gid fields of the global specconv.AllowedDevices.
var allowedDevices sync.Mutex

// convert returns libcontainer's configuration for a spec. specconv expects one container per process: it puts pointers
// to its global default devices into the configuration, and sets their owner to the root of the container's user
// namespace. convert copies the devices and resets the globals, so that ownership does not leak between containers.
func convert(id string, spec *specs.Spec) (*configs.Config, error) {
	allowedDevices.Lock()
	defer allowedDevices.Unlock()
	defer func() {
		for _, d := range specconv.AllowedDevices {
			d.Uid, d.Gid = 0, 0
		}
	}()
	config, err := specconv.CreateLibcontainerConfig(&specconv.CreateOpts{CgroupName: id, Spec: spec})
	if err != nil {
		return nil, err
	}
	for i, d := range config.Devices {
		config.Devices[i] = new(*d)
	}
	return config, nil
}
