package cri

import (
	"context"
	"encoding/json"
	"maps"
	"os/exec"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// defaultHandler is containerd's name for its default runtime, which RuntimeClasses commonly use. It selects the
// built-in runtime unless Config.Handlers overrides it.
const defaultHandler = "runc"

// ociRuntime returns the OCI runtime command for a RuntimeClass handler, or nil for the built-in runtime.
func (s *Service) ociRuntime(handler string) ([]string, error) {
	command := s.cfg.Handlers[handler]
	if handler != "" && handler != defaultHandler && len(command) == 0 {
		return nil, newError(codes.InvalidArgument, "no runtime for %q is configured", handler)
	}
	return command, nil
}

// handlers lists the built-in and configured runtimes.
func (s *Service) handlers() []*runtimeapi.RuntimeHandler {
	all := []*runtimeapi.RuntimeHandler{{Name: "", Features: handlerFeatures()}}
	if _, configured := s.cfg.Handlers[defaultHandler]; !configured {
		all = append(all, &runtimeapi.RuntimeHandler{Name: defaultHandler, Features: handlerFeatures()})
	}
	for _, name := range slices.Sorted(maps.Keys(s.cfg.Handlers)) {
		all = append(all, &runtimeapi.RuntimeHandler{Name: name, Features: &runtimeapi.RuntimeHandlerFeatures{RecursiveReadOnlyMounts: s.recursiveReadOnly[name]}})
	}
	return all
}

// handlerFeatures returns the features that depend on the kernel: recursive read-only mounts need mount_setattr(2)
// (Linux 5.12), user namespaces need idmapped overlay and tmpfs mounts (6.3).
func handlerFeatures() *runtimeapi.RuntimeHandlerFeatures {
	major, minor := kernel()
	since := func(ma, mi int) bool { return major > ma || major == ma && minor >= mi }
	return &runtimeapi.RuntimeHandlerFeatures{RecursiveReadOnlyMounts: since(5, 12), UserNamespaces: since(6, 3)}
}

// featuresTimeout limits how long a broken OCI runtime can delay startup.
const featuresTimeout = 5 * time.Second

// probeRecursiveReadOnly reports which handlers list the mount option "rro" in the output of their features command.
// Other runtimes may silently ignore the option and leave submounts writable.
func probeRecursiveReadOnly(ctx context.Context, handlers map[string][]string) map[string]bool {
	supported := map[string]bool{}
	for name, command := range handlers {
		supported[name] = len(command) > 0 && handlerFeatures().RecursiveReadOnlyMounts && slices.Contains(mountOptionsOf(ctx, command), "rro")
	}
	return supported
}

// mountOptionsOf returns the mount options that an OCI runtime recognizes, or nil if it does not report them.
func mountOptionsOf(ctx context.Context, command []string) []string {
	ctx, cancel := context.WithTimeout(ctx, featuresTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], slices.Concat(command[1:], []string{"features"})...)
	cmd.WaitDelay = time.Second
	var features struct{ MountOptions []string }
	if out, err := cmd.Output(); err != nil || json.Unmarshal(out, &features) != nil {
		return nil
	}
	return features.MountOptions
}

func (s *Service) supportsRecursiveReadOnly(handler string) bool {
	if supported, configured := s.recursiveReadOnly[handler]; configured {
		return supported
	}
	return handlerFeatures().RecursiveReadOnlyMounts
}
