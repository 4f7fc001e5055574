package oci

import (
	"sync"

	"github.com/opencontainers/runc/libcontainer/configs"
	"github.com/opencontainers/runc/libcontainer/specconv"
	"github.com/opencontainers/runtime-spec/specs-go"
)

// allowedDevices guards the Uid and Gid fields of the global specconv.AllowedDevices.
var allowedDevices sync.Mutex

// convert converts an OCI spec to a libcontainer configuration. The specconv library shares its global default devices
// between all configurations, and overwrites their owner for a container with a user namespace. convert therefore
// copies the devices and resets the globals, so that ownership does not leak between containers.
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
