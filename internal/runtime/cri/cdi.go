package cri

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"google.golang.org/grpc/codes"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"tags.cncf.io/container-device-interface/pkg/cdi"
)

// addCDIDevices adds the device nodes, mounts, environment and hooks of the requested Container Device Interface (CDI)
// devices to s. CDI specs are read from dirs, and later directories take precedence. The specs are not cached, because
// drivers write them just before a container is created.
func addCDIDevices(s *specs.Spec, devices []*runtimeapi.CDIDevice, dirs ...string) error {
	if len(devices) == 0 {
		return nil
	}
	var names []string
	for _, d := range devices {
		if !slices.Contains(names, d.GetName()) { // several requests may have the same device
			names = append(names, d.GetName())
		}
	}
	cache, err := cdi.NewCache(cdi.WithAutoRefresh(false), cdi.WithSpecDirs(dirs...))
	if err != nil {
		return err
	}
	unknown, err := cache.InjectDevices(s, names...)
	if len(unknown) > 0 {
		err = newError(codes.InvalidArgument, "no file in %s defines it", strings.Join(dirs, " or "))
		return wrap(errors.Join(err, invalidSpecs(cache)), "CDI device %s", strings.Join(unknown, ", "))
	}
	return wrap(err, "CDI device %s", strings.Join(names, ", "))
}

// invalidSpecs returns the errors from loading the CDI specs. They may explain why a device is missing.
func invalidSpecs(cache *cdi.Cache) error {
	all := cache.GetErrors()
	var errs []error
	for _, path := range slices.Sorted(maps.Keys(all)) {
		errs = append(errs, all[path]...)
	}
	return errors.Join(errs...)
}
