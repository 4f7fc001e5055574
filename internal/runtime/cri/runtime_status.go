package cri

import (
	"context"

	"golang.org/x/sys/unix"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// RuntimeName is the name of the container runtime in the Node's status.
const RuntimeName = "proa"

// Version returns the name and version of this runtime.
func (s *Service) Version(context.Context, *runtimeapi.VersionRequest) (*runtimeapi.VersionResponse, error) {
	return &runtimeapi.VersionResponse{
		Version: "0.1.0", RuntimeName: RuntimeName, RuntimeVersion: s.cfg.Version, RuntimeApiVersion: "v1",
	}, nil
}

// Status reports whether pods can run: the keeper (container supervisor) must respond and the network be ready.
func (s *Service) Status(ctx context.Context, req *runtimeapi.StatusRequest) (*runtimeapi.StatusResponse, error) {
	version, keeperErr := s.cfg.Keeper.Version(ctx)
	resp := &runtimeapi.StatusResponse{
		Status: &runtimeapi.RuntimeStatus{Conditions: []*runtimeapi.RuntimeCondition{
			condition(runtimeapi.RuntimeReady, "KeeperNotReady", keeperErr),
			condition(runtimeapi.NetworkReady, "NetworkPluginNotReady", s.cfg.Network.Status(ctx)),
		}},
		RuntimeHandlers: s.handlers(),
		Features:        &runtimeapi.RuntimeFeatures{SupplementalGroupsPolicy: true, MountOptions: true},
	}
	if req.Verbose {
		s.mu.Lock()
		defer s.mu.Unlock()
		resp.Info = info(map[string]any{
			"keeper": version, "host": s.host, "sandboxes": len(s.sandboxes), "containers": len(s.containers),
			"stateDir": s.cfg.StateDir, "containersDir": s.cfg.ContainersDir,
		})
	}
	return resp, nil
}

func condition(kind, reason string, err error) *runtimeapi.RuntimeCondition {
	if err == nil {
		return &runtimeapi.RuntimeCondition{Type: kind, Status: true}
	}
	return &runtimeapi.RuntimeCondition{Type: kind, Reason: reason, Message: err.Error()}
}

func kernel() (major, minor int) {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return 0, 0
	}
	number := func(b []byte) (n int, rest []byte) {
		for len(b) > 0 && b[0] >= '0' && b[0] <= '9' {
			n, b = 10*n+int(b[0]-'0'), b[1:]
		}
		return n, b
	}
	major, rest := number(u.Release[:])
	if len(rest) > 1 {
		minor, _ = number(rest[1:])
	}
	return major, minor
}

// RuntimeConfig reports the cgroupfs driver: cgroup paths are used as the caller gives them.
func (s *Service) RuntimeConfig(context.Context, *runtimeapi.RuntimeConfigRequest) (*runtimeapi.RuntimeConfigResponse, error) {
	return &runtimeapi.RuntimeConfigResponse{
		Linux: &runtimeapi.LinuxRuntimeConfiguration{CgroupDriver: runtimeapi.CgroupDriver_CGROUPFS},
	}, nil
}

// UpdateRuntimeConfig passes the node's pod CIDR to a network that implements PodCIDRSetter.
func (s *Service) UpdateRuntimeConfig(ctx context.Context, req *runtimeapi.UpdateRuntimeConfigRequest) (*runtimeapi.UpdateRuntimeConfigResponse, error) {
	cidr := req.GetRuntimeConfig().GetNetworkConfig().GetPodCidr()
	if n, ok := s.cfg.Network.(PodCIDRSetter); ok && cidr != "" {
		if err := n.SetPodCIDR(ctx, cidr); err != nil {
			return nil, wrap(err, "set the pod CIDR to %s", cidr)
		}
	}
	return &runtimeapi.UpdateRuntimeConfigResponse{}, nil
}
