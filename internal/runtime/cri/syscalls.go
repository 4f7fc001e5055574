package cri

import (
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/runtime/cri/spec"
	"github.com/proa-project/proa/internal/runtime/syscallwatch"
)

// watchSyscalls has the denials of the default seccomp profile recorded for a container. Other runtime handlers are left
// out, because a sandboxed runtime's system calls are not the container's.
func (s *Service) watchSyscalls(c *container, starting bool) (startFailed func()) {
	s.mu.Lock()
	r, pod, handler := c.record, c.sandbox.config().GetMetadata(), c.sandbox.record.Handler
	s.mu.Unlock()
	confined := spec.SeccompProfile(r.Config).ProfileType == runtimeapi.SecurityProfile_RuntimeDefault && !r.Config.GetLinux().GetSecurityContext().GetPrivileged()
	if s.cfg.Syscalls == nil || !confined || handler != "" || r.Process == nil || r.Process.Capabilities == nil {
		return func() {}
	}
	s.cfg.Syscalls.Watch(syscallwatch.Container{
		Pod:  observation.Pod{Namespace: pod.GetNamespace(), Name: pod.GetName(), UID: pod.GetUid()},
		Name: r.Config.GetMetadata().GetName(), Cgroup: r.Cgroup, Process: r.Process, Starting: starting, Restarted: r.Config.GetMetadata().GetAttempt() > 0,
	})
	return func() { s.cfg.Syscalls.Abandon(r.Cgroup) }
}
