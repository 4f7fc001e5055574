package oci

import (
	"fmt"
	"sync"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/cgroups/fs"
)

// primeCgroups must run before containers are started concurrently. The first time that the cgroup v1 manager sets
// limits, it stores the names of the I/O weight files in a global variable, without a lock. proa sets no I/O weights, so
// any names will do, and a manager without paths and limits writes nothing.
var primeCgroups = sync.OnceValue(func() error {
	none := &cgroups.Resources{SkipDevices: true}
	manager, err := fs.NewManager(&cgroups.Cgroup{Resources: none}, map[string]string{})
	if err == nil {
		err = manager.Set(none)
	}
	if err != nil {
		return fmt.Errorf("initialize the cgroup manager: %w", err)
	}
	return nil
})
