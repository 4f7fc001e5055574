package stats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/singleflight"
	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/sys/beneath"
)

const (
	// minRateInterval is the minimum time between two samples used to compute a CPU usage rate.
	minRateInterval = 5 * time.Second
	// A pod's disk usage is cached for 20 times as long as it took to measure, but for at least 5 seconds
	// and at most a minute.
	diskShare           = 20
	diskLeast, diskMost = 5 * time.Second, time.Minute
	// patience is how long a summary waits for the runtime, and for the walk through a pod's directory. It then uses a
	// result that expired at most maxStale ago.
	patience = 5 * time.Second
	maxStale = 2 * time.Minute
)

// Runtime is the part of the container runtime that the provider uses.
type Runtime interface {
	ContainerMetrics
	ListPodSandboxStats(context.Context, *runtimeapi.ListPodSandboxStatsRequest) (*runtimeapi.ListPodSandboxStatsResponse, error)
}

// Images is the part of the image service that the provider uses.
type Images interface {
	ImageFsInfo(context.Context, *runtimeapi.ImageFsInfoRequest) (*runtimeapi.ImageFsInfoResponse, error)
}

// Config configures a Provider.
type Config struct {
	NodeName string
	Runtime  Runtime
	// Images reports the disk usage of the image store. It is optional.
	Images Images
	Pods   func() []*v1.Pod
	// VolumePath returns the host path of a pod's volume. If nil, claims are not measured.
	VolumePath func(pod *v1.Pod, volume string) (string, error)
	// VolumePlugin names the type of a pod's volume, and reports whether it is mounted. If nil, volumes are not
	// counted.
	VolumePlugin func(pod *v1.Pod, volume string) (name string, mounted bool)
	// Directories returns the directories of the storage directory, and the paths of other volumes, which OpenPath
	// opens. If nil, none are measured.
	Directories func() (stored, others []volumeusage.Directory, err error)
	OpenPath    func(path string) (*beneath.Handle, error)
	// AgentMetrics are served at /metrics in addition to the sampled metrics. May be nil.
	AgentMetrics prometheus.Gatherer
	// ReadCgroup returns the usage of a cgroup. If nil, there are no system containers.
	ReadCgroup func(path string) (*runtimeapi.ContainerStats, error)
	Cgroups    Cgroups
	// CgroupMetrics is the source of /metrics/cadvisor. If nil, the summary and the CRI's metrics are used.
	CgroupMetrics CgroupMetrics
	// Machine returns the node's capacity and IDs. If nil, there are no machine metrics.
	Machine func() *v1.Node
	// ImagesDir returns the directory of images and containers' layers, possibly on a dedicated file system. If nil, they are in
	// DataDir.
	ImagesDir func() string
	// DataDir is any directory on the node's file system. PodsDir holds the pod directories, named by UID. LogsDir holds the
	// pod logs as <namespace>_<name>_<uid>/<container>.
	DataDir, PodsDir, LogsDir string
	// Root is the host's root file system; nil means "/".
	Root fs.FS
	Log  *slog.Logger
}

// Provider collects resource usage statistics for the node and its pods.
type Provider struct {
	cfg     Config
	started time.Time

	mu           sync.Mutex
	host, system window // recent samples for the CPU rates of the host and of the system cgroups

	sandboxes *sampler[sandboxStats]
	images    *sampler[*Usage]
	disks     *sampler[PodDisk]
	claims    *sampler[*FileSystem]
	// Only stored is measured for metrics. The other paths may be on disks that sleep.
	stored, paths, setAside *meter

	listings singleflight.Group // of claims, by path
}

// sandboxStats is the runtime's response.
type sandboxStats struct {
	list []*runtimeapi.PodSandboxStats
	err  error
}

// New returns a Provider.
func New(cfg Config) (*Provider, error) {
	if cfg.Runtime == nil || cfg.Pods == nil || cfg.DataDir == "" {
		return nil, errors.New("node stats: Runtime, Pods and DataDir are needed")
	}
	if cfg.Root == nil {
		cfg.Root = os.DirFS("/")
	}
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	p := &Provider{
		cfg: cfg, started: time.Now(), images: newSampler[*Usage](patience),
		sandboxes: newSampler[sandboxStats](patience), disks: newSampler[PodDisk](patience), claims: newSampler[*FileSystem](claimTimeout),
	}
	p.stored = newMeter(cfg.DataDir, openStored)
	p.paths = newMeter(cfg.DataDir, cfg.OpenPath)
	p.setAside = newMeter(cfg.DataDir, beneath.Pin)
	p.sandboxes.maxStale = maxStale
	p.images.maxStale = maxStale
	p.disks.maxStale = maxStale
	p.disks.validFor = validFor
	return p, nil
}

// Summary returns the stats summary of the node and its pods. If onlyCPUAndMemory is set, it skips the disk measurements.
func (p *Provider) Summary(ctx context.Context, onlyCPUAndMemory bool) (*statsapi.Summary, error) {
	host, before, err := p.sample(true)
	if err != nil {
		return nil, err
	}
	sandboxes, err := p.sandboxStats(ctx)
	if err != nil {
		return nil, fmt.Errorf("list stats of pods: %w", err)
	}
	in := Input{Node: p.cfg.NodeName, Started: p.started, Host: host, Before: before, Sandboxes: sandboxes, Pods: p.cfg.Pods()}
	if !onlyCPUAndMemory {
		if err := p.addDisk(ctx, &in); err != nil {
			return nil, err
		}
	}
	return Summarize(in), nil
}

// sandboxStats asks the runtime, which one pod may keep from responding.
func (p *Provider) sandboxStats(ctx context.Context) ([]*runtimeapi.PodSandboxStats, error) {
	read := func() sandboxStats {
		// Later callers may use the response.
		resp, err := p.cfg.Runtime.ListPodSandboxStats(context.WithoutCancel(ctx), &runtimeapi.ListPodSandboxStatsRequest{})
		return sandboxStats{resp.GetStats(), err}
	}
	last, known := p.sandboxes.get(map[string]func() sandboxStats{"": read})[""]
	if !known {
		return nil, fmt.Errorf("the container runtime has not responded within %v", patience)
	}
	return last.list, last.err
}

// Node samples only the host and its file system, not the pods or system containers. It is cheap enough for frequent calls.
func (p *Provider) Node(context.Context) (*statsapi.NodeStats, error) {
	host, before, err := p.sample(false)
	if err != nil {
		return nil, err
	}
	in := Input{Node: p.cfg.NodeName, Started: p.started, Host: host, Before: before}
	if err := p.addFileSystems(&in); err != nil {
		return nil, err
	}
	return new(nodeStats(in)), nil
}

// HasImageDisk reports whether images are on another file system than the data directory.
func (p *Provider) HasImageDisk() bool {
	return p.cfg.ImagesDir != nil && DifferentFileSystems(p.cfg.DataDir, p.cfg.ImagesDir())
}

func (p *Provider) addFileSystems(in *Input) error {
	disk, err := ReadFileSystem(p.cfg.DataDir)
	if err != nil {
		return err
	}
	in.Disk = &disk
	if !p.HasImageDisk() {
		return nil
	}
	images, err := ReadFileSystem(p.cfg.ImagesDir())
	if err != nil {
		return err
	}
	in.ImageDisk = &images
	return nil
}

// sample returns the host's current usage and an earlier sample from which to compute CPU rates. It reads the system cgroups
// if requested, and always on the first call, so that the first stats summary has a baseline for them.
func (p *Provider) sample(system bool) (now, before Host, err error) {
	now, err = ReadHost(p.cfg.Root, time.Now())
	if err != nil {
		return Host{}, Host{}, err
	}
	p.addRootCgroup(&now)
	p.mu.Lock()
	defer p.mu.Unlock()
	before = p.host.add(now)
	if system || p.system.newer.At.IsZero() {
		p.addSystemContainers(&now)
		before.System = p.system.add(now).System
	}
	return now, before, nil
}

// window holds two samples that are at least minRateInterval apart.
type window struct{ older, newer Host }

// add records a sample, unless the previous sample is less than minRateInterval old. It returns the older of the window's
// two samples, which is the baseline for computing rates.
func (w *window) add(now Host) Host {
	if w.newer.At.IsZero() || now.At.Sub(w.newer.At) >= minRateInterval {
		w.older, w.newer = w.newer, now
	}
	return w.older
}

func (p *Provider) addDisk(ctx context.Context, in *Input) error {
	if err := p.addFileSystems(in); err != nil {
		return err
	}
	if p.cfg.Images != nil {
		read := func() *Usage { return p.imagesUsage(context.WithoutCancel(ctx)) }
		in.Images = p.images.get(map[string]func() *Usage{"": read})[""]
	}
	in.PodDisks, in.Claims = p.podDisks(in.Pods), p.claimFileSystems(in.Pods)
	in.Stored = p.storedUsage()
	return nil
}

// imagesUsage returns nil after an error. The runtime may walk the files of every container for it.
func (p *Provider) imagesUsage(ctx context.Context) *Usage {
	info, err := p.cfg.Images.ImageFsInfo(ctx, &runtimeapi.ImageFsInfoRequest{})
	if err != nil {
		p.cfg.Log.Warn("Failed to measure the image store", "err", err)
		return nil
	}
	var sum Usage
	for _, store := range info.GetImageFilesystems() {
		sum.Add(Usage{Bytes: store.GetUsedBytes().GetValue(), Inodes: store.GetInodesUsed().GetValue()})
	}
	return &sum
}

// podDisks returns the disk usage of the pods. The longer a pod's directory takes to measure, the less often it is
// measured. It omits a pod whose measurement is overdue.
func (p *Provider) podDisks(pods []*v1.Pod) map[string]PodDisk {
	reads := map[string]func() PodDisk{}
	for _, pod := range pods {
		reads[string(pod.UID)] = func() PodDisk { return MeasurePod(p.cfg.PodsDir, p.cfg.LogsDir, pod) }
	}
	return p.disks.get(reads)
}

// validFor returns how long to cache a measurement, given how long it took.
func validFor(took time.Duration) time.Duration { return min(max(took*diskShare, diskLeast), diskMost) }
