package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/proa-project/proa/internal/sys/memory"
	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// policy returns those of the backups, which are sorted by lastFirst, that have expired.
type policy func(all []Object) []Object

// sweep deletes what a plan has released, and records what it could not.
func (r *round) sweep(ctx context.Context, p plan) {
	defer memory.Conserve()()
	err := r.store.abortUnfinished(ctx, r.object(attempt{Time: r.Now()}, StateOnly))
	for _, o := range p.expired {
		if removeErr := r.store.remove(ctx, o); removeErr != nil { // one that is locked must not keep the others
			err = cmp.Or(err, removeErr)
			delete(p.released, o.Name())
		}
	}

	var lockErr error
	if p.sweepData {
		for _, each := range slices.Clone(r.all) {
			sweepErr := r.sweepRepository(ctx, each, p)
			if sweepErr == nil {
				continue
			}
			delete(r.opened, each.Name) // its index may be incomplete
			if sweepErr = fmt.Errorf("%s: %w", r.store.URL(each.Name), sweepErr); errors.Is(sweepErr, restic.ErrLocked) {
				lockErr = sweepErr
			} else {
				err = cmp.Or(err, sweepErr)
			}
		}
	}
	r.release(p, func(repository string) bool { return r.known(repository) == nil })

	if p.anchor.Name() == r.record.Good.Name {
		localErr := r.Local.removeUpTo(p.anchor.Contents, "")
		err = cmp.Or(err, localErr)
	}
	hiddenErr := r.store.pruneVersions(ctx, func(all []Object) []Object {
		return slices.DeleteFunc(expired(all, p.anchor, r.Settings.Keep), r.record.Copies.needs)
	})
	r.record = r.record.swept(err, lockErr, hiddenErr, r.Now())
}

// release notes that the data of a plan's released backups is gone from some repositories.
func (r *round) release(p plan, isSwept func(repository string) bool) {
	for name := range p.released {
		if e := r.ledger[name]; isSwept(e.Repository) {
			e.Released = true
			r.ledger[name] = e
		}
	}
}

// sweepRepository deletes the data that no backup needs, and an earlier repository with its last backup.
func (r *round) sweepRepository(ctx context.Context, of *knownRepository, p plan) error {
	held := r.ledger.in(r.Origin, of.Name)
	kept := slices.DeleteFunc(slices.Clone(held), func(e ledgerEntry) bool { return p.released[e.backup.Name()] })
	isEarlier := of != r.last() || of.Readers == ""
	isObsolete := isEarlier && len(kept) == 0
	isEmpty := len(r.survey.repositories[of.Name].sizes("data/")) == 0

	var err error
	switch {
	case !of.isReadable() && (r.keyErr != nil || len(kept) > 0):
		return r.keyErr
	case !of.isReadable() && !isEmpty:
		return errors.New("its backups are gone, but this server lacks its password: delete it")
	case of.Readers == "" && (len(kept) > 0 || len(held) == 0 && !isEmpty && of.Backups != nil):
		return nil // users have moved it here, and may not have finished
	case isEarlier && len(kept) == len(held) && !isObsolete:
		return nil
	case of.isReadable() && (!isEmpty || len(held) > len(kept)):
		err = r.prune(ctx, of, kept, p)
		isEmpty = r.open(of).Stored() == 0
	}
	if err != nil {
		return err
	}

	r.release(p, func(repository string) bool { return repository == of.Name })
	of.Backups = nil
	for _, e := range kept {
		of.Backups = append(of.Backups, keyOf(e.backup))
	}
	if isObsolete && isEmpty {
		return r.removeRest(ctx, of)
	}
	return nil
}

func (r *round) prune(ctx context.Context, of *knownRepository, kept []ledgerEntry, p plan) error {
	opened := r.open(of)
	unlock, err := opened.Lock(ctx, restic.Pruning)
	if err != nil {
		return err
	}
	defer unlock()
	if err := r.catchUp(ctx, of); err != nil {
		return err
	}
	if err := r.repair(ctx, of); err != nil {
		return err
	}

	needs := restic.Needs{Room: r.record.Storage.MakeRoom}
	var unknown string
	for _, e := range kept {
		if !r.survey.has(e.backup.Name()) {
			needs.Others = append(needs.Others, e.Tree)
			continue
		}
		needs.Trees = append(needs.Trees, e.Tree)
		if e.Lack == restic.LacksTrees {
			unknown = e.backup.Name()
		}
	}
	snapshots, err := r.removeSnapshots(ctx, opened, p, !slices.Contains(needs.Trees, restic.ID{}))
	if err != nil {
		return err
	}
	for _, s := range snapshots {
		needs.Others = append(needs.Others, s.Tree)
	}

	err = opened.Prune(ctx, needs, r.guard(ctx, of))
	if errors.Is(err, restic.ErrUnknownNeeds) && unknown != "" {
		return fmt.Errorf("%w by %s: put the lost files back, or delete that backup", err, unknown)
	} else if err != nil {
		return err
	}
	if err := r.repair(ctx, of); err != nil { // the prune may have found damage
		return err
	}
	return r.restoreSnapshots(ctx, opened, kept, snapshots)
}

// removeSnapshots deletes those of released backups, and returns the others. A corrupt one tells nobody anything, but
// stays while the tree of a backup is unknown, so that users can tell which file to put back.
func (r *round) removeSnapshots(
	ctx context.Context, opened *restic.Repository, p plan, areTreesKnown bool,
) (left []restic.Snapshot, _ error) {
	all, err := opened.Snapshots(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		o, isBackup := backupOf(s)
		isReleased := isBackup && (p.released[o.Name()] || r.ledger[o.Name()].Released)
		if !isReleased && (!s.Corrupt || !areTreesKnown) {
			left = append(left, s)
		} else if err := opened.RemoveSnapshot(ctx, s.ID); err != nil {
			return nil, err
		}
	}
	return left, nil
}

// restoreSnapshots gives each intact backup a snapshot of its tree again, so that restic finds and keeps its data too.
func (r *round) restoreSnapshots(ctx context.Context, opened *restic.Repository, kept []ledgerEntry, snapshots []restic.Snapshot) error {
	exists := map[string]bool{}
	for _, s := range snapshots {
		if o, isBackup := backupOf(s); isBackup && s.Tree == r.ledger[o.Name()].Tree {
			exists[o.Name()] = true
		}
	}
	for _, e := range kept {
		if name := e.backup.Name(); exists[name] || !r.survey.has(name) || e.Lack != restic.LacksNothing {
			continue
		}
		if _, err := opened.SaveSnapshot(ctx, snapshotOf(e.backup, e.Tree)); err != nil {
			return err
		}
	}
	return nil
}

// removeRest deletes a repository that has no data left, and forgets it.
func (r *round) removeRest(ctx context.Context, of *knownRepository) error {
	err := errors.Join(r.empty(ctx, of, "keys"), r.empty(ctx, of, tmpDir))
	for _, name := range []string{"config", passwordName, passwordName + ageSuffix} {
		err = errors.Join(err, r.store.Repository(of.Name).Remove(ctx, name))
	}
	if err != nil {
		return err
	}
	r.store.removeEmpty(of.Name)
	r.all = slices.DeleteFunc(r.all, func(other *knownRepository) bool { return other == of })
	return nil
}
