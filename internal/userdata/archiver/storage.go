package archiver

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/internal/sys/volumelink"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/entry"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/scanner"
)

// VolumeOptions specifies how a node's volumes are saved.
type VolumeOptions struct {
	// Pods is nil if the node is not running.
	Pods Pods
	// Selective makes a backup run hooks, omit excluded volumes, and record one that cannot be read instead of failing.
	// It must only be set for a reader that examines the records.
	Selective bool
	Reserve   diskspace.Reserve
	// Parent, if set, is what a repository has of the volumes. The archive is then chunked.
	Parent *repository.Parent

	hung map[string]bool // the volumes whose disks do not respond
}

// volume is an entry of a node's storage directory. If --volumes-dir has put it elsewhere, a backup has its data in place
// of its link, and so does not depend on that setting.
type volume struct {
	name  string
	dir   string // where the data is
	entry string // the name in the archive
	stray bool   // it is no directory, and so gets no record
}

// storage archives a storage directory under name, and records the state of each volume.
func (a *archiver) storage(dir, name string) (err error) {
	header, err := headerOfStorage(dir, name)
	if err != nil {
		return fspath.IgnoreNotExist(err) // no volume has been created yet
	}
	stop, err := a.keepAlive(header)
	if err != nil {
		return err
	}
	defer stop()

	if a.options.Parent != nil {
		if a.sender, err = repository.NewSender(a.Writer.Writer, a.options.Parent); err != nil {
			return err
		}
	}
	left, err := a.selectVolumes(dir, name)
	if err != nil {
		return err
	}

	for _, name := range slices.Sorted(maps.Keys(left)) {
		if _, isLeft := left[name]; !isLeft {
			continue
		}
		g, err := a.takeGroup(name, left)
		if err != nil {
			return err
		}
		if err := a.addGroup(g); err != nil {
			return err
		}
	}
	return nil
}

func headerOfStorage(dir, name string) (*tar.Header, error) {
	top, err := beneath.PinTrusted(dir)
	if err != nil {
		return nil, err
	}
	defer top.Close()
	if !top.Info().IsDir() {
		return nil, fmt.Errorf("%q is not a directory", name)
	}
	details, err := entry.DetailsOf(top)
	return entry.Header(name, entry.MetadataOf(top), details), err
}

// takeGroup deletes a volume from the map, with the others that its pods use. It asks for the groups each time, because pods
// start while the earlier volumes are sent.
func (a *archiver) takeGroup(name string, left map[string]volume) (g group, _ error) {
	names := []string{name}
	if a.options.Pods != nil {
		groups, err := a.options.Pods.Groups(slices.Collect(maps.Keys(left)))
		if err != nil {
			return g, err
		}
		if i := slices.IndexFunc(groups, func(members []string) bool { return slices.Contains(members, name) }); i >= 0 {
			names = slices.Sorted(slices.Values(groups[i]))
			g.inUse = true
		}
	}

	for _, member := range names {
		g.volumes = append(g.volumes, left[member])
		delete(left, member)
	}
	return g, nil
}

// errSealed means that only the volume's node can tell which of its copies is the claim's.
var errSealed = errors.New("its node has not finished moving or restoring it")

// selectVolumes returns the volumes to save, by name, and records the others.
func (a *archiver) selectVolumes(storage, name string) (map[string]volume, error) {
	entries, err := os.ReadDir(storage)
	if err != nil {
		return nil, err
	}
	var exclusions map[string]string
	if a.options.Selective && a.options.Pods != nil {
		exclusions = a.options.Pods.Exclusions()
	}

	selected := map[string]volume{}
	sealed := map[string]bool{}
	for _, e := range entries {
		own, isSealed := strings.CutPrefix(e.Name(), relocation.SealedPrefix)
		if sealed[own] { // its sealed directory sorts first
			continue
		}
		sealed[own] = isSealed

		v := volume{name: own, dir: filepath.Join(storage, own), entry: name + "/" + own}
		if reason, excluded := exclusions[v.name]; excluded {
			a.record(archive.Record{Volume: v.name, State: archive.Excluded, Reason: reason})
			continue
		}
		if !e.IsDir() && scanner.IsSpool(v.name) || strings.HasPrefix(v.name, relocation.StagingPrefix) {
			continue
		}

		if isSealed || a.options.hung[own] {
			problem := errHung
			if isSealed {
				problem = errSealed
			}
			if err := a.leaveOut(v, fmt.Errorf("%q: %w", v.entry, problem)); err != nil {
				return nil, err
			}
			continue
		}

		v.stray = !e.IsDir() && volumelink.Target(v.dir) == ""
		if v.dir, err = volumelink.Resolve(v.dir); err != nil {
			if err := a.leaveOut(v, fmt.Errorf("%q: %w", v.entry, err)); err != nil {
				return nil, err
			}
		} else if _, err := os.Lstat(v.dir); !errors.Is(err, fs.ErrNotExist) {
			selected[v.name] = v
		}
	}
	return selected, nil
}

// leaveOut records a volume that cannot be read. It returns the problem if the archive's reader would miss the record.
func (a *archiver) leaveOut(v volume, problem error) error {
	if !a.options.Selective || v.stray {
		return problem
	}
	a.record(archive.Record{Volume: v.name, State: archive.Missing, Reason: innermost(problem)})
	return nil
}

// innermost returns an error's text without the path that the scanner has added, if that is too long for a record.
func innermost(err error) string {
	if cause := errors.Unwrap(err); cause != nil && len(err.Error()) > archive.MaxReason {
		return cause.Error()
	}
	return err.Error()
}

func (a *archiver) record(r archive.Record) {
	r.Node = a.nodeName
	a.Records = append(a.Records, r)
}

// keepAliveInterval is well below the time for which a server waits for data from a node.
const keepAliveInterval = 20 * time.Second

// keepAlive writes the header of the storage directory. Until stop is called, it repeats that whenever nothing else is
// written, which shows the reader that the node is alive, and has no other effect.
func (a *archiver) keepAlive(header *tar.Header) (stop func(), _ error) {
	if err := a.Write(header, nil); err != nil {
		return nil, err
	}
	if err := a.Flush(); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(a.ctx)
	var repeating sync.WaitGroup
	repeating.Go(func() {
		for before, _ := a.Progress(); pace.Sleep(ctx, keepAliveInterval); before, _ = a.Progress() {
			if now, _ := a.Progress(); now == before {
				_ = a.Write(header, nil) // the next write fails too
			}
			_ = a.Flush()
		}
	})
	return func() { cancel(); repeating.Wait() }, nil
}
