package schedule

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/sys/memory"
	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// This file finds out which backups a repository has the volumes of.

// fingerprint changes with anything that the result of examine depends on.
func (r *round) fingerprint(repository string) string {
	files := maps.Clone(r.survey.repositories[repository])
	maps.DeleteFunc(files, func(name string, _ fileInfo) bool {
		return strings.HasPrefix(name, "locks/") || strings.HasPrefix(name, tmpDir+"/")
	})
	var backups []string
	for _, e := range r.ledger.in(r.Origin, repository) {
		backups = append(backups, e.backup.Name())
	}
	return digest(fmt.Sprint(files, backups, r.corruptPacks(repository)))
}

// examine follows the trees of a repository's backups as their restores would, unless nothing has changed since it last did.
func (r *round) examine(ctx context.Context, of *knownRepository) error {
	if !of.isReadable() || of.Examined == r.fingerprint(of.Name) {
		return nil
	}
	defer memory.Conserve()()
	opened := r.open(of)
	if err := opened.CheckLocks(ctx); errors.Is(err, restic.ErrLocked) { // the files are in flux
		return nil
	} else if err != nil {
		return err
	}

	if err := r.catchUp(ctx, of); err != nil {
		return err
	}
	opened.Exclude(ctx, r.corruptPacks(of.Name))
	snapshots, err := opened.Snapshots(ctx)
	if err != nil {
		return err
	}
	r.learnTrees(of, snapshots)

	// A prune continues this walk, so that each tree is read once.
	released := r.decide(facts{}).released
	var needed []restic.ID
	for _, e := range r.ledger.in(r.Origin, of.Name) {
		if !released[e.backup.Name()] {
			needed = append(needed, e.Tree)
		}
	}
	if err := opened.Walk(ctx, needed); err != nil {
		return err
	}
	for _, e := range r.ledger.in(r.Origin, of.Name) {
		if e.Lack, err = opened.Lacks(ctx, e.Tree); err != nil {
			return err
		}
		r.ledger[e.backup.Name()] = e
	}
	of.Examined = r.fingerprint(of.Name)
	return nil
}

// catchUp makes the index of a repository match the survey.
func (r *round) catchUp(ctx context.Context, of *knownRepository) error {
	files := r.survey.repositories[of.Name]
	return r.open(of).CatchUp(ctx, of.Condemned, files.sizes("index/"), files.sizes("data/"))
}

// learnTrees completes the ledger from the snapshots that restic has not rewritten.
func (r *round) learnTrees(of *knownRepository, snapshots []restic.Snapshot) {
	for _, s := range snapshots {
		o, isBackup := backupOf(s)
		if !isBackup || !o.isManagedBy(r.Origin) {
			continue
		}
		e := r.entryOf(o)
		if e.Tree != (restic.ID{}) {
			continue
		}
		e.Repository = of.Name
		if s.Original == (restic.ID{}) {
			e.Tree = s.Tree
		}
		r.ledger[o.Name()] = e
	}
}

// backupOf returns the backup whose volumes a snapshot has. Users may have added snapshots of their own.
func backupOf(s restic.Snapshot) (Object, bool) {
	for _, tag := range s.Tags {
		if o, ok := parseName(tag); ok {
			return o, true
		}
	}
	return Object{}, false
}

// weighUnreadable stands in for examine where this server lacks the password, as it does for earlier incarnations.
// No prune deletes a pack but no snapshot, so the packs of the same snapshots never shrink.
func (r *round) weighUnreadable() {
	found := &r.record.Storage
	weights := map[string]int64{}
	found.Incomplete = nil
	for _, name := range slices.Sorted(maps.Keys(r.survey.repositories)) {
		if known := r.known(name); known != nil && known.isReadable() {
			continue
		}
		files := r.survey.repositories[name]
		var weight int64
		for path, file := range files {
			if _, isPack := packID(path); isPack {
				weight += file.size
			}
		}

		key := digest(fmt.Sprint(name, files.sizes("snapshots/")))
		weights[key] = max(weight, found.Weights[key])
		isListed := func(e ledgerEntry) bool { return r.survey.has(e.backup.Name()) }
		isNeeded := slices.ContainsFunc(r.ledger.in(r.Origin, name), isListed)
		if weight < weights[key] || isNeeded && (weight == 0 || len(r.corruptPacks(name)) > 0) {
			found.Incomplete = append(found.Incomplete, name)
		}
	}
	found.Weights = weights
}
