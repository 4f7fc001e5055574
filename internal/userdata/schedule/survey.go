package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
)

// survey is a listing of what the storage has of a cluster, without the repositories of later incarnations.
type survey struct {
	backups      []Object // the last first
	takeovers    []Takeover
	mount        string
	repositories map[string]listing // by name
	files        listing            // the objects and the packs, which are what restores read
}

func (v survey) has(name string) bool {
	_, exists := v.files[name]
	return exists
}

// observe updates the survey, the ledger and the record from the storage, and returns what to do next.
func (r *round) observe(ctx context.Context, withSample bool) plan {
	previous := r.survey
	unlisted := r.list(ctx)
	if unlisted == nil {
		unlisted = checkMounted(r.record, r.ledger, r.survey)
	}

	f := facts{isClone: r.IsClone != nil && r.IsClone(), unlisted: unlisted}
	if unlisted == nil {
		f.unverified = r.verify(ctx, previous, withSample)
	}
	p := r.decide(f)
	r.record = p.record

	if p.dispute != nil {
		if p.obstacle = r.store.putTakeover(ctx, *p.dispute); p.obstacle != nil {
			return p
		}
	}
	if f.isClone && cmp.Or(f.unlisted, f.unverified) == nil {
		if err := r.AdoptClone(); err != nil {
			r.Log.Warn("Failed to record this host", "err", err)
		}
	}
	return p
}

// decide completes the facts with those that the round has.
func (r *round) decide(f facts) plan {
	f.settings = r.Settings
	f.now = r.Now()
	f.record = r.record
	f.ledger = r.ledger
	f.survey = r.survey
	return decide(f)
}

// listTimeout limits the listing of the objects.
const listTimeout = 2 * time.Minute

// list begins a survey with the objects.
func (r *round) list(ctx context.Context) (err error) {
	if r.store == nil {
		if r.store, err = r.Open(); err != nil {
			return err
		}
		r.store.onStall(func() { r.Schedule.reportStall(ctx) })
	}
	listCtx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	v := survey{repositories: map[string]listing{}, files: listing{}}
	if v.backups, v.takeovers, err = r.store.history(listCtx, r.Origin.Cluster); err != nil {
		return err
	}
	if v.mount, err = r.store.mountPoint(listCtx); err != nil {
		return err
	}
	for _, o := range v.backups {
		v.files[o.Name()] = fileInfo{o.Size, o.modified}
	}

	// A listing may be stale, so a backup counts as gone only if it cannot be read either.
	for _, e := range r.ledger.held(r.Origin) {
		o := e.backup
		if v.has(o.Name()) || e.Size == 0 {
			continue
		}
		if _, err := r.store.getFile(listCtx, o.Name(), 0, 1); err == nil {
			o.Size = e.Size
			v.backups = append(v.backups, o)
			v.files[o.Name()] = fileInfo{size: o.Size}
		} else if !isAbsent(err) {
			return err
		}
	}
	slices.SortFunc(v.backups, lastFirst)
	r.survey = v
	return nil
}

// isAbsent includes a denied request, which is how S3 reports a missing object unless all of a bucket may be listed.
func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)
}

// verify completes the survey, and finds out which of its backups are intact.
func (r *round) verify(ctx context.Context, previous survey, withSample bool) error {
	listErr := r.listRepositories(ctx)
	adoptErr := r.adoptMoved(ctx)
	if err := r.learn(ctx); cmp.Or(err, listErr, adoptErr) != nil {
		return cmp.Or(err, listErr, adoptErr)
	}
	if err := r.readBack(ctx, previous, withSample); err != nil {
		return err
	}

	r.weighUnreadable()
	for _, each := range r.all {
		if err := r.examine(ctx, each); err != nil {
			delete(r.opened, each.Name) // its index may be incomplete
			return fmt.Errorf("%s: %w", r.store.URL(each.Name), err)
		}
	}
	return nil
}

func (r *round) listRepositories(ctx context.Context) error {
	prefix := repositoryPrefix(r.Origin.Cluster)
	names, err := r.store.names(ctx, ".", prefix)
	if err != nil {
		return err
	}
	for _, each := range r.all { // the first listing may be stale
		names = append(names, each.Name)
	}
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		var incarnation int64
		if _, err := fmt.Sscanf(name, prefix+"%d_", &incarnation); err != nil || incarnation > r.Origin.Incarnation {
			continue
		}
		files, err := r.store.listFiles(ctx, name)
		if err != nil {
			return err
		}
		r.survey.repositories[name] = files
		for file, info := range files {
			if _, isPack := packID(file); isPack {
				r.survey.files[path.Join(name, file)] = info
			}
		}
	}
	r.record.Storage.Files = len(r.survey.files)
	return nil
}

// adoptMoved takes over the repositories that the schedule wrote under another --backup-to, and that users have moved here.
func (r *round) adoptMoved(ctx context.Context) error {
	isUnknown := func(name string) bool {
		return len(r.survey.repositories[name]) > 0 && strings.HasPrefix(name, r.ownPrefix()) && r.known(name) == nil
	}
	var hasUnknown bool
	for name := range r.survey.repositories {
		hasUnknown = hasUnknown || isUnknown(name)
	}
	if !hasUnknown {
		return nil
	}

	others, err := r.loadAllRepositories(ctx)
	for _, other := range others {
		if other.isReadable() && isUnknown(other.Name) {
			other.Readers = "" // it receives no backups
			other.Examined = ""
			r.all = slices.Insert(r.all, 0, other)
		}
	}
	return err
}
