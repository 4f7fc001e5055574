package stats

import (
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
)

// Cgroups are the paths of the cgroups that the summary lists as system containers, besides the agent's own. Those that
// are empty or missing are left out.
type Cgroups struct{ Pods, Runtime, Misc string }

// addRootCgroup takes the node's memory usage from the root cgroup, like upstream, so that a node in a container
// reports the container's usage. The real root of cgroup v2 has no such counters.
func (p *Provider) addRootCgroup(h *Host) {
	if p.cfg.ReadCgroup == nil {
		return
	}
	if root, err := p.cfg.ReadCgroup("/"); err == nil && root.GetMemory().GetUsageBytes().GetValue() > 0 {
		m := root.Memory
		h.Used, h.WorkingSet, h.RSS = m.GetUsageBytes().GetValue(), m.GetWorkingSetBytes().GetValue(), m.GetRssBytes().GetValue()
	}
}

func (p *Provider) addSystemContainers(h *Host) {
	if p.cfg.ReadCgroup == nil {
		return
	}
	h.System = map[string]*runtimeapi.ContainerStats{}
	for name, path := range map[string]string{
		statsapi.SystemContainerKubelet: ownCgroup(p.cfg.Root),
		statsapi.SystemContainerRuntime: p.cfg.Cgroups.Runtime,
		statsapi.SystemContainerMisc:    p.cfg.Cgroups.Misc,
		statsapi.SystemContainerPods:    p.cfg.Cgroups.Pods,
	} {
		if path == "" {
			continue
		}
		if usage, err := p.cfg.ReadCgroup(path); err == nil {
			h.System[name] = usage
		}
	}
}

// ownCgroup returns the memory cgroup of this process, or "".
func ownCgroup(root fs.FS) (path string) {
	data, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(data)) {
		switch fields := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(fields) < 3:
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			return fields[2]
		case fields[1] == "": // cgroup v2
			path = fields[2]
		}
	}
	return path
}

func systemContainers(in Input) (out []statsapi.ContainerStats) {
	for _, name := range slices.Sorted(maps.Keys(in.Host.System)) {
		c := cgroupStats(name, metav1.NewTime(in.Started), in.Host.System[name])
		if c.CPU != nil {
			c.CPU.UsageNanoCores = rate(cpuSample(in.Before.System[name]), cpuSample(in.Host.System[name]))
		}
		// Pods without a common limit can use all of the host's memory.
		if m := c.Memory; name == statsapi.SystemContainerPods && m != nil && m.AvailableBytes == nil && m.WorkingSetBytes != nil {
			m.AvailableBytes = new(in.Host.Total - min(*m.WorkingSetBytes, in.Host.Total))
		}
		out = append(out, c)
	}
	return out
}

// cpuSample returns a cgroup's CPU time in the form that rate takes.
func cpuSample(c *runtimeapi.ContainerStats) Host {
	if c.GetCpu() == nil {
		return Host{}
	}
	return Host{At: time.Unix(0, c.Cpu.Timestamp), CPU: time.Duration(c.Cpu.GetUsageCoreNanoSeconds().GetValue())}
}
