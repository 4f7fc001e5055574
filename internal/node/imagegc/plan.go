package imagegc

import (
	"cmp"
	"slices"
	"time"

	"github.com/proa-project/proa/internal/node/evict"
)

// Image describes a local image and when it was used.
type Image struct {
	ID     string
	Bytes  int64
	Pinned bool
	InUse  bool
	// Detected is when the image was first seen. LastUsed is when it was last seen in use, or zero if never.
	Detected, LastUsed time.Time
}

// Policy specifies when and which images are removed. A MaxAge of zero means no limit.
type Policy struct {
	// A collection starts at HighPercent disk usage and continues down to LowPercent.
	HighPercent, LowPercent int
	// MaxCapacity keeps a large disk with ample free space from counting as full: disk usage is computed as 1 -
	// available/min(capacity, MaxCapacity). Zero means that the real capacity is used.
	MaxCapacity int64
	// MinAge is the age below which an image is never removed. It protects images just pulled for a starting pod.
	MinAge time.Duration
	// MaxAge is how long an image may stay unused before it is removed, regardless of free space.
	MaxAge time.Duration
}

// DefaultPolicy returns the kubelet's image GC defaults, plus a MaxCapacity. Eviction uses the same cap on the disk
// size, which ensures that image GC starts before pod eviction on disks of any size.
func DefaultPolicy() Policy {
	return Policy{HighPercent: 85, LowPercent: 80, MaxCapacity: evict.LargeDisk, MinAge: 2 * time.Minute}
}

// Disk holds the capacity and free space of the image file system, in bytes.
type Disk struct {
	Capacity, Available int64
}

func (d Disk) usedPercent() int64 {
	if d.Capacity <= 0 {
		return 0
	}
	return 100 - d.Available*100/d.Capacity
}

// Plan lists the images to remove, least recently used first. It may overestimate the space freed, because a shared layer is
// counted once per image.
type Plan struct {
	Remove []Image
	// Need is the number of bytes to free. Missing is the shortfall that remains after the removals.
	Need, Missing int64
}

// Decide selects the images to remove. The need parameter is the minimum number of bytes to free, regardless of disk usage.
func Decide(images []Image, disk Disk, p Policy, need int64, now time.Time) Plan {
	plan := Plan{Need: max(need, diskNeed(disk, p))}
	var candidates []Image
	for _, image := range images {
		switch {
		case image.InUse || image.Pinned:
		case p.MaxAge > 0 && !image.Detected.IsZero() && now.Sub(lastSeen(image)) > p.MaxAge:
			plan.Remove = append(plan.Remove, image)
			plan.Missing -= image.Bytes
		case now.Sub(image.Detected) >= p.MinAge:
			candidates = append(candidates, image)
		}
	}
	slices.SortFunc(candidates, func(a, b Image) int {
		return cmp.Or(a.LastUsed.Compare(b.LastUsed), a.Detected.Compare(b.Detected), cmp.Compare(a.ID, b.ID))
	})
	plan.Missing += plan.Need
	for _, image := range candidates {
		if plan.Missing <= 0 {
			break
		}
		plan.Remove = append(plan.Remove, image)
		plan.Missing -= image.Bytes
	}
	plan.Missing = max(plan.Missing, 0)
	return plan
}

// diskNeed returns the bytes to free to reach LowPercent, or 0 if disk usage is below HighPercent.
func diskNeed(disk Disk, p Policy) int64 {
	if p.MaxCapacity > 0 {
		disk.Capacity = min(disk.Capacity, p.MaxCapacity)
	}
	if disk.Capacity <= 0 || p.HighPercent <= 0 || disk.usedPercent() < int64(p.HighPercent) {
		return 0
	}
	return max(disk.Capacity*int64(100-p.LowPercent)/100-disk.Available, 0)
}

func lastSeen(image Image) time.Time {
	if image.LastUsed.IsZero() {
		return image.Detected
	}
	return image.LastUsed
}
