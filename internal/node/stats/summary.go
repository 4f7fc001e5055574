package stats

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/proa-project/proa/internal/kube/volumeusage"
)

// Labels that node agents put on sandboxes and containers.
const (
	labelContainerName = "io.kubernetes.container.name"
)

// defaultInterface is the interface whose stats the kubelet also reports in the top-level fields of NetworkStats.
const defaultInterface = "eth0"

// Input holds the inputs of a summary. The disk fields are nil if only CPU and memory were requested.
type Input struct {
	Node string
	// Started is when the node agent started.
	Started time.Time
	Host    Host
	// Before is an earlier sample for rates; the zero value means that there is none.
	Before Host
	// Sandboxes and Pods are matched by UID.
	Sandboxes []*runtimeapi.PodSandboxStats
	Pods      []*v1.Pod
	// Disk is the node's file system. ImageDisk is the dedicated image file system, or nil if images are stored on Disk.
	// Images is the disk usage of the image store.
	Disk, ImageDisk *FileSystem
	Images          *Usage
	// PodDisks holds the disk usage of pods, by UID.
	PodDisks map[string]PodDisk
	// Stored has the directories of the built-in storage class, whose usage replaces that of their file system.
	Stored []volumeusage.Directory
	// Claims holds the usage of PersistentVolumeClaim volumes, keyed by pod UID and then by volume name.
	Claims map[string]map[string]FileSystem
}

// PodDisk is the disk usage of a pod.
type PodDisk struct {
	Volumes map[string]Usage
	// Logs is the disk usage of logs, by container.
	Logs map[string]Usage
	// Files is the disk usage of /etc/hosts and the termination message files.
	Files Usage
}

// Summarize builds the summary.
func Summarize(in Input) *statsapi.Summary {
	out := &statsapi.Summary{Node: nodeStats(in)}
	pods := map[string]*v1.Pod{}
	for _, pod := range in.Pods {
		pods[string(pod.UID)] = pod
	}
	for _, sandbox := range in.Sandboxes {
		out.Pods = append(out.Pods, podStats(in, sandbox, pods[sandbox.GetAttributes().GetMetadata().GetUid()]))
	}
	slices.SortFunc(out.Pods, func(a, b statsapi.PodStats) int {
		return cmp.Or(cmp.Compare(a.PodRef.Namespace, b.PodRef.Namespace), cmp.Compare(a.PodRef.Name, b.PodRef.Name))
	})
	return out
}

func nodeStats(in Input) statsapi.NodeStats {
	h, at := in.Host, metav1.NewTime(in.Host.At)
	available, busy := h.Available(), uint64(h.CPU)
	swapUsed := h.Swap - min(h.SwapFree, h.Swap)
	node := statsapi.NodeStats{
		NodeName:  in.Node,
		StartTime: metav1.NewTime(h.Boot),
		CPU:       &statsapi.CPUStats{Time: at, UsageCoreNanoSeconds: &busy, UsageNanoCores: rate(in.Before, h), PSI: &h.CPUPressure},
		IO:        &statsapi.IOStats{Time: at, PSI: &h.IOPressure},
		Memory: &statsapi.MemoryStats{Time: at, AvailableBytes: &available, UsageBytes: &h.Used, WorkingSetBytes: &h.WorkingSet, RSSBytes: &h.RSS,
			PageFaults: &h.PageFaults, MajorPageFaults: &h.MajorFaults, PSI: &h.MemoryPressure},
		Swap:   &statsapi.SwapStats{Time: at, SwapUsageBytes: &swapUsed, SwapAvailableBytes: &h.SwapFree},
		Rlimit: &statsapi.RlimitStats{Time: at, MaxPID: &h.MaxPID, NumOfRunningProcesses: &h.Processes},
	}
	node.SystemContainers = systemContainers(in)
	if len(h.Interfaces) > 0 {
		node.Network = &statsapi.NetworkStats{Time: at}
		for _, link := range h.Interfaces {
			node.Network.Interfaces = append(node.Network.Interfaces, statsapi.InterfaceStats{Name: link.Name,
				RxBytes: &link.RxBytes, RxErrors: &link.RxErrors, TxBytes: &link.TxBytes, TxErrors: &link.TxErrors})
		}
		if i := slices.IndexFunc(h.Interfaces, func(link Interface) bool { return link.Name == defaultInterface }); i >= 0 {
			node.Network.InterfaceStats = node.Network.Interfaces[i]
		}
	}
	if in.Disk != nil {
		node.Fs = fileSystem(at, in.Disk)
		images := cmp.Or(in.ImageDisk, in.Disk)
		node.Runtime = &statsapi.RuntimeStats{ImageFs: fileSystem(at, images), ContainerFs: fileSystem(at, images)}
		if in.Images != nil {
			node.Runtime.ImageFs.UsedBytes, node.Runtime.ImageFs.InodesUsed = &in.Images.Bytes, &in.Images.Inodes
		}
	}
	return node
}

// rate returns the CPU usage between two samples in nanocores, or nil if there is no earlier sample.
func rate(before, now Host) *uint64 {
	elapsed := now.At.Sub(before.At)
	if before.At.IsZero() || elapsed <= 0 || now.CPU < before.CPU {
		return nil
	}
	return new(uint64(float64(now.CPU-before.CPU) / float64(elapsed) * float64(time.Second)))
}

func fileSystem(at metav1.Time, s *FileSystem) *statsapi.FsStats {
	return &statsapi.FsStats{Time: at, AvailableBytes: &s.Available, CapacityBytes: &s.Capacity, UsedBytes: &s.Used,
		InodesFree: &s.InodesFree, Inodes: &s.Inodes, InodesUsed: &s.InodesUsed}
}

// usage returns FsStats that combine the capacity and free space of file system s with the given usage.
func usage(at metav1.Time, s *FileSystem, used Usage) *statsapi.FsStats {
	out := fileSystem(at, s)
	out.UsedBytes, out.InodesUsed = &used.Bytes, &used.Inodes
	return out
}

func podStats(in Input, sandbox *runtimeapi.PodSandboxStats, pod *v1.Pod) statsapi.PodStats {
	meta, linux := sandbox.GetAttributes().GetMetadata(), sandbox.GetLinux()
	out := statsapi.PodStats{
		PodRef:     statsapi.PodReference{Name: meta.GetName(), Namespace: meta.GetNamespace(), UID: meta.GetUid()},
		Containers: []statsapi.ContainerStats{},
		CPU:        cpu(linux.GetCpu()),
		Memory:     memory(linux.GetMemory()),
		IO:         ioStats(linux.GetIo()),
		Network:    network(linux.GetNetwork()),
	}
	if pod != nil && pod.Status.StartTime != nil {
		out.StartTime = *pod.Status.StartTime
	}
	if processes := linux.GetProcess().GetProcessCount(); processes != nil {
		out.ProcessStats = &statsapi.ProcessStats{ProcessCount: &processes.Value}
	}
	disk, measured := in.PodDisks[meta.GetUid()]
	at, total := metav1.NewTime(in.Host.At), disk.Files
	for _, c := range linux.GetContainers() {
		container, used := containerStats(in, c, pod, disk)
		out.Containers = append(out.Containers, container)
		total.Add(used)
	}
	slices.SortFunc(out.Containers, func(a, b statsapi.ContainerStats) int { return cmp.Compare(a.Name, b.Name) })
	out.Swap = swapOf(out.Containers)
	if in.Disk == nil {
		return out
	}
	for _, vol := range volumes(pod) {
		if claim, ok := in.Claims[meta.GetUid()][vol.Name]; ok {
			stats := statsapi.VolumeStats{Name: vol.Name, PVCRef: claimOf(pod, &vol), FsStats: *fileSystem(at, &claim)}
			out.VolumeStats = append(out.VolumeStats, withOwnUsage(stats, in.Stored))
			continue
		}
		used, ok := disk.Volumes[vol.Name]
		if !ok {
			continue
		}
		out.VolumeStats = append(out.VolumeStats, statsapi.VolumeStats{Name: vol.Name, FsStats: *usage(at, in.Disk, used)})
		if OnNodeDisk(vol) {
			total.Add(used)
		}
	}
	if measured || pod == nil {
		out.EphemeralStorage = usage(at, in.Disk, total)
	}
	return out
}

// swapOf returns the swap usage of the containers together, or nil if none reports any.
func swapOf(containers []statsapi.ContainerStats) (out *statsapi.SwapStats) {
	for _, c := range containers {
		if c.Swap == nil || c.Swap.SwapUsageBytes == nil {
			continue
		}
		out = cmp.Or(out, &statsapi.SwapStats{Time: c.Swap.Time, SwapUsageBytes: new(uint64)})
		*out.SwapUsageBytes += *c.Swap.SwapUsageBytes
	}
	return out
}

func volumes(pod *v1.Pod) []v1.Volume {
	if pod == nil {
		return nil
	}
	return pod.Spec.Volumes
}

// OnNodeDisk reports whether a volume counts as the pod's local ephemeral storage. Memory-backed volumes count as
// memory.
func OnNodeDisk(vol v1.Volume) bool {
	return (vol.EmptyDir != nil && vol.EmptyDir.Medium == v1.StorageMediumDefault) || vol.ConfigMap != nil
}

func containerStats(in Input, c *runtimeapi.ContainerStats, pod *v1.Pod, disk PodDisk) (statsapi.ContainerStats, Usage) {
	name := c.GetAttributes().GetMetadata().GetName()
	name = cmp.Or(name, c.GetAttributes().GetLabels()[labelContainerName])
	out, used := cgroupStats(name, startedAt(pod, name), c), Usage{}
	if in.Disk != nil {
		at := metav1.NewTime(in.Host.At)
		layer := Usage{Bytes: c.GetWritableLayer().GetUsedBytes().GetValue(), Inodes: c.GetWritableLayer().GetInodesUsed().GetValue()}
		logs := disk.Logs[name]
		out.Rootfs, out.Logs = usage(at, in.Disk, layer), usage(at, in.Disk, logs)
		used.Add(layer)
		used.Add(logs)
	}
	return out, used
}

// cgroupStats converts CRI CPU, memory, I/O and swap stats to the summary API format.
func cgroupStats(name string, started metav1.Time, c *runtimeapi.ContainerStats) statsapi.ContainerStats {
	out := statsapi.ContainerStats{Name: name, StartTime: started, CPU: cpu(c.GetCpu()), Memory: memory(c.GetMemory()), IO: ioStats(c.GetIo())}
	if swap := c.GetSwap(); swap != nil {
		out.Swap = &statsapi.SwapStats{Time: unixNano(swap.GetTimestamp()), SwapUsageBytes: value(swap.GetSwapUsageBytes()), SwapAvailableBytes: value(swap.GetSwapAvailableBytes())}
	}
	return out
}

func startedAt(pod *v1.Pod, name string) metav1.Time {
	if pod == nil {
		return metav1.Time{}
	}
	for _, status := range slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses, pod.Status.EphemeralContainerStatuses) {
		if status.Name == name && status.State.Running != nil {
			return status.State.Running.StartedAt
		}
	}
	return metav1.Time{}
}

func cpu(u *runtimeapi.CpuUsage) *statsapi.CPUStats {
	if u == nil {
		return nil
	}
	return &statsapi.CPUStats{Time: unixNano(u.GetTimestamp()), UsageCoreNanoSeconds: value(u.GetUsageCoreNanoSeconds()), UsageNanoCores: value(u.GetUsageNanoCores()),
		PSI: pressure(u.GetPsi())}
}

func memory(u *runtimeapi.MemoryUsage) *statsapi.MemoryStats {
	if u == nil {
		return nil
	}
	return &statsapi.MemoryStats{Time: unixNano(u.GetTimestamp()), AvailableBytes: value(u.GetAvailableBytes()), UsageBytes: value(u.GetUsageBytes()),
		WorkingSetBytes: value(u.GetWorkingSetBytes()), RSSBytes: value(u.GetRssBytes()), PageFaults: value(u.GetPageFaults()), MajorPageFaults: value(u.GetMajorPageFaults()),
		PSI: pressure(u.GetPsi())}
}

func network(u *runtimeapi.NetworkUsage) *statsapi.NetworkStats {
	if u == nil {
		return nil
	}
	out := &statsapi.NetworkStats{Time: unixNano(u.GetTimestamp())}
	for _, link := range u.GetInterfaces() {
		out.Interfaces = append(out.Interfaces, interfaceStats(link))
	}
	if link := u.GetDefaultInterface(); link != nil {
		out.InterfaceStats = interfaceStats(link)
		if len(out.Interfaces) == 0 {
			out.Interfaces = append(out.Interfaces, out.InterfaceStats)
		}
	}
	return out
}

func interfaceStats(u *runtimeapi.NetworkInterfaceUsage) statsapi.InterfaceStats {
	return statsapi.InterfaceStats{Name: u.GetName(), RxBytes: value(u.GetRxBytes()), RxErrors: value(u.GetRxErrors()), TxBytes: value(u.GetTxBytes()), TxErrors: value(u.GetTxErrors())}
}

func value(v *runtimeapi.UInt64Value) *uint64 {
	if v == nil {
		return nil
	}
	return new(v.GetValue())
}

func unixNano(n int64) metav1.Time { return metav1.NewTime(time.Unix(0, n)) }
