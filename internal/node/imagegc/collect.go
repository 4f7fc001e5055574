package imagegc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/wait"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// interval is how often the disk is checked, as in upstream.
const interval = 5 * time.Minute

// Images is the part of the CRI image service that the collector uses.
type Images interface {
	ListImages(context.Context, *runtimeapi.ListImagesRequest) (*runtimeapi.ListImagesResponse, error)
	RemoveImage(context.Context, *runtimeapi.RemoveImageRequest) (*runtimeapi.RemoveImageResponse, error)
}

// Runtime lists containers, from which the collector determines the images in use.
type Runtime interface {
	ListContainers(context.Context, *runtimeapi.ListContainersRequest) (*runtimeapi.ListContainersResponse, error)
}

// Config configures a Collector.
type Config struct {
	Images  Images
	Runtime Runtime
	// PruneCache deletes cached layers that belong to no image. It is nil if the runtime has no such cache.
	PruneCache func(context.Context) error
	// Dir returns any directory on the image file system.
	Dir    func() string
	Policy Policy
	// Report records an event on the node when too little space could be freed ("FreeDiskSpaceFailed"). May be nil.
	Report func(reason, message string)
	// Disk returns the disk usage. If nil, the file system of Dir is measured.
	Disk func() (Disk, error)
	Now  func() time.Time
	Log  *slog.Logger
}

// Collector removes unused images.
type Collector struct {
	cfg Config

	mu     sync.Mutex
	usages map[string]usage
}

type usage struct{ detected, last time.Time }

// New returns a Collector.
func New(cfg Config) (*Collector, error) {
	if cfg.Images == nil || cfg.Runtime == nil || (cfg.Dir == nil && cfg.Disk == nil) {
		return nil, errors.New("image collection: Images, Runtime and Dir are needed")
	}
	if cfg.Policy == (Policy{}) {
		cfg.Policy = DefaultPolicy()
	}
	if p := cfg.Policy; p.LowPercent > p.HighPercent || p.LowPercent < 0 || p.HighPercent > 100 {
		return nil, fmt.Errorf("image collection: invalid thresholds %d and %d percent", p.LowPercent, p.HighPercent)
	}
	if cfg.Disk == nil {
		cfg.Disk = func() (Disk, error) { return statfs(cfg.Dir()) }
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	return &Collector{cfg: cfg, usages: map[string]usage{}}, nil
}

func statfs(dir string) (Disk, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return Disk{}, fmt.Errorf("stat file system of %s: %w", dir, err)
	}
	return Disk{Capacity: int64(s.Blocks) * s.Frsize, Available: int64(s.Bavail) * s.Frsize}, nil
}

// Run garbage-collects images periodically until ctx is canceled.
func (c *Collector) Run(ctx context.Context) error {
	wait.NonSlidingUntilWithContext(ctx, func(ctx context.Context) {
		if _, err := c.Collect(ctx, 0); err != nil && ctx.Err() == nil {
			c.cfg.Log.Warn("Image garbage collection failed", "err", err)
		}
	}, interval)
	return ctx.Err()
}

// Collect removes unused images according to the policy, and tries to free at least the given number of bytes. It
// returns the total size of the removed images.
func (c *Collector) Collect(ctx context.Context, need int64) (int64, error) {
	freed, missing, err := c.collect(ctx, need)
	if missing == 0 {
		return freed, err
	}
	message := c.shortage(freed)
	if c.cfg.Report != nil {
		c.cfg.Report("FreeDiskSpaceFailed", message)
	}
	return freed, errors.Join(err, errors.New(message))
}

// shortage returns upstream's message for a disk that is still too full after garbage collection.
func (c *Collector) shortage(freed int64) string {
	disk, _ := c.cfg.Disk()
	return fmt.Sprintf("Insufficient free disk space on the node's image filesystem (%d%% of %s used). "+
		"Failed to free sufficient space by deleting unused images (freed %d bytes). "+
		"Investigate disk usage, as it could be used by active images, logs, volumes, or other data.", disk.usedPercent(), size(disk.Capacity), freed)
}

// size formats a byte count, as in upstream's events.
func size(bytes int64) string {
	if bytes < 1<<10 {
		return fmt.Sprintf("%d B", bytes)
	}
	amount, units := float64(bytes)/(1<<10), []string{"KiB", "MiB", "GiB", "TiB"}
	for amount >= 1<<10 && len(units) > 1 {
		amount, units = amount/(1<<10), units[1:]
	}
	return fmt.Sprintf("%.1f %s", amount, units[0])
}

// RemoveUnused removes all unused images, for a node under disk pressure.
func (c *Collector) RemoveUnused(ctx context.Context) (int64, error) {
	freed, _, err := c.collect(ctx, math.MaxInt64)
	return freed, err
}

func (c *Collector) collect(ctx context.Context, need int64) (freed, missing int64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.cfg.Now()
	images, err := c.listImages(ctx, now)
	if err != nil {
		return 0, 0, err
	}
	disk, err := c.cfg.Disk()
	if err != nil {
		return 0, 0, err
	}
	plan := Decide(images, disk, c.cfg.Policy, need, now)
	var errs []error
	if c.cfg.PruneCache != nil && plan.Need > 0 {
		errs = append(errs, c.cfg.PruneCache(ctx))
		if disk, err = c.cfg.Disk(); err != nil {
			return 0, 0, err
		}
		plan = Decide(images, disk, c.cfg.Policy, need, now)
	}
	for _, image := range plan.Remove {
		if _, err := c.cfg.Images.RemoveImage(ctx, &runtimeapi.RemoveImageRequest{Image: &runtimeapi.ImageSpec{Image: image.ID}}); err != nil {
			errs = append(errs, fmt.Errorf("remove image %s: %w", image.ID, err))
			continue
		}
		c.cfg.Log.Info("Unused image removed", "image", image.ID, "bytes", image.Bytes)
		delete(c.usages, image.ID)
		freed += image.Bytes
	}
	return freed, max(plan.Need-freed, 0), errors.Join(errs...)
}

// listImages lists the images and updates when each was last used.
func (c *Collector) listImages(ctx context.Context, now time.Time) ([]Image, error) {
	list, err := c.cfg.Images.ListImages(ctx, &runtimeapi.ListImagesRequest{})
	if err != nil {
		return nil, fmt.Errorf("list images: %w", err)
	}
	containers, err := c.cfg.Runtime.ListContainers(ctx, &runtimeapi.ListContainersRequest{})
	if err != nil {
		return nil, fmt.Errorf("list containers: %w", err)
	}
	used := map[string]bool{}
	for _, container := range containers.GetContainers() {
		used[container.GetImageId()], used[container.GetImageRef()], used[container.GetImage().GetImage()] = true, true, true
	}
	// A container's image ID, ref or name may be empty. Drop the empty key, so that it does not mark unnamed images as
	// in use.
	delete(used, "")
	usages := map[string]usage{}
	var out []Image
	for _, image := range list.GetImages() {
		known, ok := c.usages[image.GetId()]
		if !ok {
			known.detected = now
		}
		inUse := usedByAnyName(used, image)
		if inUse {
			known.last = now
		}
		usages[image.GetId()] = known
		out = append(out, Image{ID: image.GetId(), Bytes: int64(image.GetSize()), Pinned: image.GetPinned(), InUse: inUse, Detected: known.detected, LastUsed: known.last})
	}
	c.usages = usages
	return out, nil
}

func usedByAnyName(used map[string]bool, image *runtimeapi.Image) bool {
	if used[image.GetId()] {
		return true
	}
	for _, names := range [][]string{image.GetRepoDigests(), image.GetRepoTags()} {
		for _, name := range names {
			if used[name] {
				return true
			}
		}
	}
	return false
}
