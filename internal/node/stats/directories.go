package stats

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/volumelink"
)

// directoriesPatience is how long Directories waits for measurements. It is shorter than its callers' timeouts.
const directoriesPatience = 2 * time.Second

// A meter measures directories when it is asked for their usage. However many and large they are, it walks one for at
// most 1% of the time, and all for 5%.
type meter struct {
	dataDir string
	open    func(path string) (*beneath.Handle, error)
	samples *sampler[volumeusage.Usage]
	count   atomic.Int64
}

func newMeter(dataDir string, open func(string) (*beneath.Handle, error)) *meter {
	m := &meter{dataDir: dataDir, open: open, samples: newSampler[volumeusage.Usage](claimTimeout)}
	m.samples.validFor = func(took time.Duration) time.Duration { return restAfter(took, m.count.Load()) }
	return m
}

// restAfter returns how long a measurement of one of count directories stays valid.
func restAfter(took time.Duration, count int64) time.Duration {
	const longest = time.Hour // a volume that has hung must be measured again
	return min(took*diskShare*time.Duration(max(count, 5)), longest)
}

// fill sets the last known usage of the directories, and reports whether all of it was still valid at the given time.
func (m *meter) fill(dirs []volumeusage.Directory, at time.Time) (current bool) {
	m.count.Store(int64(len(dirs)))
	reads := map[string]func() volumeusage.Usage{}
	for _, d := range dirs {
		reads[d.Path] = func() volumeusage.Usage { return m.measure(d) }
	}

	current = m.samples.isCurrent(reads, at)
	known := m.samples.get(reads)
	for i := range dirs {
		dirs[i].Usage = known[dirs[i].Path]
	}
	return current
}

func (m *meter) measure(d volumeusage.Directory) volumeusage.Usage {
	usage := volumeusage.Usage{Measured: time.Now()}
	dir, err := m.open(d.Path)
	if err != nil {
		usage.Problem = err.Error()
		return usage
	}
	defer func() { _ = dir.Close() }()
	if !dir.Info().IsDir() {
		usage.Problem = "not a directory"
		return usage
	}

	used, _ := dir.Measure(context.Background()) // a partial result is better than none
	usage.Bytes = used.Bytes
	usage.Inodes = used.Inodes
	var node syscall.Stat_t
	usage.OnNodeDisk = syscall.Stat(m.dataDir, &node) == nil && node.Dev == dir.Info().Sys().(*syscall.Stat_t).Dev
	if d.CopyOf != "" {
		usage.Modified = lastWrite(d.Path)
	}
	return usage
}

// lastWrite returns the latest modification time in an entry of the storage directory, as far as that can be read.
func lastWrite(path string) (last time.Time) {
	dir, err := volumelink.Resolve(path)
	if err != nil {
		return last
	}
	_ = beneath.Walk(context.Background(), dir, func(file *beneath.Handle) error {
		// A pod chooses its files' times, and JSON has no encoding for some.
		if at := file.Info().ModTime(); at.After(last) && at.Year() < 9999 {
			last = at
		}
		return nil
	})
	return last
}

func openStored(path string) (*beneath.Handle, error) {
	dir, err := volumelink.Resolve(path)
	if err != nil {
		return nil, err
	}
	return beneath.Pin(dir)
}

// Directories returns the usage of the node's volumes, of the directories that no volume owns, and of those that
// restores have set aside. A directory that takes long to measure has its previous usage, or none.
func (p *Provider) Directories(ctx context.Context, setAside []string) ([]volumeusage.Directory, error) {
	stored, others, err := p.cfg.Directories()
	if err != nil {
		return nil, err
	}
	var replaced []volumeusage.Directory
	for _, path := range setAside {
		replaced = append(replaced, volumeusage.Directory{Path: path, SetAside: true})
	}

	asked := time.Now()
	_ = wait.PollUntilContextTimeout(ctx, 10*time.Millisecond, directoriesPatience, true, func(context.Context) (bool, error) {
		current := []bool{p.stored.fill(stored, asked), p.paths.fill(others, asked), p.setAside.fill(replaced, asked)}
		return !slices.Contains(current, false), nil
	})
	return slices.Concat(stored, others, replaced), nil
}

// storedUsage returns the last known usage of the storage directory's entries.
func (p *Provider) storedUsage() []volumeusage.Directory {
	if p.cfg.Directories == nil {
		return nil
	}
	stored, _, err := p.cfg.Directories()
	if err == nil {
		p.stored.fill(stored, time.Now())
	}
	return stored
}

// withOwnUsage gives a claim of the built-in class the usage of its directory, as the kubelet does for an emptyDir. Its
// capacity and free space stay those of the file system, which are what limits it.
func withOwnUsage(stats statsapi.VolumeStats, stored []volumeusage.Directory) statsapi.VolumeStats {
	if stats.PVCRef == nil {
		return stats
	}
	claim := stats.PVCRef.Namespace + "/" + stats.PVCRef.Name
	i := slices.IndexFunc(stored, func(d volumeusage.Directory) bool { return d.Claim == claim })
	switch {
	case i < 0:
	case stored[i].Known():
		stats.UsedBytes = new(stored[i].Bytes)
		stats.InodesUsed = new(stored[i].Inodes)
	default:
		stats.UsedBytes = nil
		stats.InodesUsed = nil
	}
	return stats
}

// directoryMetrics adds the usage of the storage directory's entries, including those that no running pod uses.
func directoryMetrics(s *samples, stored []volumeusage.Directory) {
	for _, d := range stored {
		namespace, name, _ := strings.Cut(d.Claim, "/")
		l := labels{
			"directory": strings.ToValidUTF8(filepath.Base(d.Path), "?"), "persistentvolume": d.Volume,
			"namespace": namespace, "persistentvolumeclaim": name,
		}
		if d.Known() {
			s.gauge("proa_volume_used_bytes", "Disk space of a directory of the built-in storage class", l, &d.Bytes, metav1.Time{})
		}
		if d.Claim != "" {
			s.gauge("proa_volume_requested_bytes", "Size that the claim of such a directory requests", l, &d.Requested, metav1.Time{})
		}
	}
}
