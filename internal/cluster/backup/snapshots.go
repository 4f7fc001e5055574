package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/wallclock"
)

const (
	// The retention policy keeps the 4 newest snapshots, plus one older snapshot per day (the day's last) for 5 days.
	keepRecent, keepDays = 4, 5

	extension  = ".tar.zst"
	timeLayout = "2006-01-02T15-04-05Z"
	unfinished = ".unfinished"
	// latestFile has the name of the latest snapshot while others have later dates, because the clock was set back.
	latestFile = ".latest"
)

// Snapshot is a backup in the cluster's data directory.
type Snapshot struct {
	Path    string
	Created time.Time
	Size    int64 // bytes
}

// Name returns the snapshot's name as users give it to `proa restore`.
func (s Snapshot) Name() string { return s.Created.Format(timeLayout) }

// Snapshots returns the snapshots in dir, the latest first. A missing directory has none.
func Snapshots(dir string) ([]Snapshot, error) {
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	var found []Snapshot
	for _, f := range files {
		created, err := time.Parse(timeLayout+extension, f.Name())
		if err != nil {
			continue
		}
		info, err := f.Info()
		if err != nil {
			continue // removed meanwhile
		}
		found = append(found, Snapshot{Path: filepath.Join(dir, f.Name()), Created: created, Size: info.Size()})
	}
	slices.SortFunc(found, func(a, b Snapshot) int { return b.Created.Compare(a.Created) })
	name, _ := os.ReadFile(filepath.Join(dir, latestFile)) // normally absent
	if i := slices.IndexFunc(found, func(s Snapshot) bool { return s.Name() == string(name) }); i > 0 {
		found = slices.Concat(found[i:i+1], found[:i], found[i+1:])
	}
	return found, nil
}

// expired returns the snapshots that are past retention. The input must be sorted newest first.
func expired(all []Snapshot) []Snapshot {
	var old []Snapshot
	days := map[string]bool{}
	for i, s := range all {
		day := s.Created.Format(time.DateOnly)
		if i < keepRecent || !days[day] && len(days) < keepDays {
			if i >= keepRecent {
				days[day] = true
			}
			continue
		}
		old = append(old, s)
	}
	return old
}

// Schedule writes snapshots of the cluster regularly.
type Schedule struct {
	Dir      string
	Interval time.Duration // time between snapshots
	// Write writes a backup without volumes to the file at path.
	Write func(ctx context.Context, path string) error
	// Foreign, if set, reports whether a file predates the cluster, and must not be deleted.
	Foreign func(path string) bool
	Now     func() time.Time
	Log     *slog.Logger
}

// Run writes a snapshot whenever the latest one is older than s.Interval, and prunes expired ones, until ctx is
// cancelled. It starts after firstDelay.
func (s Schedule) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-time.After(firstDelay):
	}
	wallclock.System.Repeat(ctx, func() time.Duration {
		next, err := s.step(ctx)
		if err != nil && ctx.Err() == nil {
			s.Log.Warn("Failed to write a cluster snapshot", "err", err)
		}
		return next
	})
	return nil
}

const (
	firstDelay = 5 * time.Minute
	retryDelay = 10 * time.Minute
)

// step writes a snapshot if one is due, and returns the delay until the next check.
func (s Schedule) step(ctx context.Context) (time.Duration, error) {
	all, err := Snapshots(s.Dir)
	if err != nil {
		return retryDelay, err
	}
	if len(all) > 0 {
		if age := s.Now().Sub(all[0].Created); age >= 0 && age < s.Interval {
			return s.Interval - age, nil
		}
	}
	if err := s.Take(ctx); err != nil {
		return retryDelay, err
	}
	return s.Interval, nil
}

// Take writes a snapshot now and removes expired snapshots.
func (s Schedule) Take(ctx context.Context) error {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	left, _ := filepath.Glob(filepath.Join(s.Dir, "*"+unfinished)) // partial files of a killed server; Glob fails only on a bad pattern
	for _, path := range left {
		_ = s.remove(path)
	}
	path := filepath.Join(s.Dir, s.Now().UTC().Format(timeLayout)+extension)
	if err := s.Write(ctx, path); err != nil {
		return err
	}
	return prune(s.Dir, path, s.remove)
}

// prune removes expired snapshots after the one at path was written. Those with later dates are retained separately:
// they must not displace new ones, but it may be the present clock that is wrong.
func prune(dir, path string, remove func(string) error) error {
	marker := filepath.Join(dir, latestFile)
	if err := os.RemoveAll(marker); err != nil {
		return err
	}
	all, err := Snapshots(dir)
	if err != nil {
		return err
	}
	var failed []error
	latest := max(0, slices.IndexFunc(all, func(s Snapshot) bool { return s.Path == path }))
	if latest > 0 {
		failed = append(failed, atomicfile.Write(marker, []byte(all[latest].Name()), 0o600))
	}
	for _, old := range slices.Concat(expired(all[:latest]), expired(all[latest:])) {
		failed = append(failed, remove(old.Path))
	}
	return errors.Join(failed...)
}

func (s Schedule) remove(path string) error {
	if s.Foreign != nil && s.Foreign(path) {
		return nil
	}
	return os.Remove(path)
}
