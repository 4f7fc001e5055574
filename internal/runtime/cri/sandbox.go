package cri

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/runtime/keeper"
)

// sandbox is the state of a sandbox in memory. Service.mu guards the fields unless noted otherwise.
type sandbox struct {
	id     string
	op     sync.Mutex // held by a stop or removal; locked before Service.mu
	record sandboxRecord
	status keeper.SandboxStatus
	// The closing flag prevents new containers. The WaitGroup below tracks CreateContainer calls in progress, so that
	// stopSandbox can wait for them.
	closing    bool
	creating   sync.WaitGroup
	containers map[string]*container
	abandoned  []*containerCreation // creations that failed and could not be rolled back
}

func (s *sandbox) config() *runtimeapi.PodSandboxConfig { return s.record.Config }

func (s *sandbox) ready() bool {
	return s.status.Running && s.record.Complete && !s.record.Detached
}

func namespaceOptions(c *runtimeapi.PodSandboxConfig) *runtimeapi.NamespaceOption {
	return c.GetLinux().GetSecurityContext().GetNamespaceOptions()
}

func hostNetwork(c *runtimeapi.PodSandboxConfig) bool {
	return namespaceOptions(c).GetNetwork() == runtimeapi.NamespaceMode_NODE
}

// container is the state of a container in memory. Service.mu guards the fields unless noted otherwise.
type container struct {
	id      string
	op      sync.Mutex // held by a start, update or removal; locked before Service.mu
	sandbox *sandbox
	record  containerRecord
	status  keeper.ContainerStatus
	exited  chan struct{} // closed when the status is Exited
	// signalled is set once StopContainer has sent the stop signal.
	signalled atomic.Bool
	usage     usageSample
	disk      diskSample
}

// rank orders container states by lifecycle. Statuses can arrive out of order, so a status that ranks below the current
// one is stale.
func rank(s keeper.State) int {
	switch s {
	case keeper.Created:
		return 1
	case keeper.Running:
		return 2
	case keeper.Exited:
		return 3
	}
	return 0
}

func newContainer(sb *sandbox, record containerRecord, st keeper.ContainerStatus) *container {
	c := &container{id: record.ID, sandbox: sb, record: record, status: st, exited: make(chan struct{})}
	if st.State == keeper.Exited {
		close(c.exited)
	}
	return c
}

// podName returns the name of a sandbox, which must be unique.
func podName(m *runtimeapi.PodSandboxMetadata) string {
	return fmt.Sprintf("%s_%s_%s_%d", m.GetName(), m.GetNamespace(), m.GetUid(), m.GetAttempt())
}

// containerName returns the name of a container, which must be unique.
func containerName(sandboxID string, m *runtimeapi.ContainerMetadata) string {
	return fmt.Sprintf("%s_%d_%s", m.GetName(), m.GetAttempt(), sandboxID)
}

// cgroupParent returns the parent cgroup of a pod's containers.
func (s *Service) cgroupParent(c *runtimeapi.PodSandboxConfig) string {
	if p := c.GetLinux().GetCgroupParent(); p != "" {
		return filepath.Join("/", p)
	}
	return s.cfg.CgroupParent
}

// lookup finds a value by its ID or, for crictl users, by an ID prefix. It returns nil unless exactly one value matches.
func lookup[T any](m map[string]*T, id string) *T {
	if v := m[id]; v != nil || id == "" || len(id) == idLength {
		return v
	}
	var found *T
	for full, v := range m {
		if strings.HasPrefix(full, id) {
			if found != nil {
				return nil
			}
			found = v
		}
	}
	return found
}
