package schedule

import (
	"context"
	"maps"
	"slices"

	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// ledger has what the servers must know of each backup of their cluster, by name. They cannot read it from an encrypted
// object, and users' tools may delete or rewrite its restic snapshot. It never shows that a backup exists.
type ledger map[string]ledgerEntry

type ledgerEntry struct {
	backup Object // without its size

	// Size and Sum, the SHA-256, are from the object's upload, or else from its first listing and reading.
	Size int64  `json:"size,omitempty"`
	Sum  []byte `json:"sum,omitempty"`
	// Unread means that Size is from a listing, which may have found the object truncated.
	Unread bool `json:"unread,omitempty"`
	// Mount is the mount point of the directory in which the object was last listed.
	Mount       string `json:"mount,omitempty"`
	Retirements int    `json:"retirements,omitempty"`

	// Repository has the volumes, unless it is "". Tree is where a restore begins to read them, or zero if that is unknown.
	Repository string      `json:"repository,omitempty"`
	Tree       restic.ID   `json:"tree,omitzero"`
	Lack       restic.Lack `json:"lack,omitempty"` // when the repository was last examined

	// Foreign means that it has the schedule's origin, but that another writer has stored it.
	Foreign bool `json:"foreign,omitempty"`
	// Released means that it has expired and its data is deleted. The entry stays for a while, as the object may reappear.
	Released bool `json:"released,omitempty"`
}

// rememberReleased is for how many sequence numbers the ledger has a released backup.
const rememberReleased = 100

// held returns the entries of an origin's scheduled backups that are not released, the last first.
func (l ledger) held(origin Origin) []ledgerEntry {
	isNotHeld := func(e ledgerEntry) bool { return e.Released || !e.backup.isManagedBy(origin) }
	all := slices.DeleteFunc(slices.Collect(maps.Values(l)), isNotHeld)
	slices.SortFunc(all, func(a, b ledgerEntry) int { return lastFirst(a.backup, b.backup) })
	return all
}

// in returns those of held that have their volumes in a repository.
func (l ledger) in(origin Origin, repository string) []ledgerEntry {
	return slices.DeleteFunc(l.held(origin), func(e ledgerEntry) bool { return e.Repository != repository })
}

// followMount moves the entries that are not listed along with those that are, if their directory has another mount point.
func (l ledger) followMount(v survey) {
	hasMoved := map[string]bool{}
	for name, e := range l {
		if v.has(name) && e.Mount != "" {
			hasMoved[e.Mount] = true
		}
	}
	for name, e := range l {
		if hasMoved[e.Mount] {
			e.Mount = v.mount
			l[name] = e
		}
	}
}

// entryOf returns the entry of a backup, or a new one.
func (r *round) entryOf(o Object) ledgerEntry {
	if e, known := r.ledger[o.Name()]; known {
		return e
	}
	o.Size = 0
	isNew := r.record.Storage.Surveyed && o.Sequence >= r.record.Storage.Sequence
	return ledgerEntry{backup: o, Foreign: isNew && o.isManagedBy(r.Origin)}
}

// learn makes the ledger describe the backups of the survey.
func (r *round) learn(ctx context.Context) error {
	// A leader that runs an earlier release drops the findings, and keeps only this much of its backups.
	var earlier struct{ Sums map[string][]byte }
	if !r.record.Storage.Surveyed {
		if err := r.loadValue(ctx, recordKey+"/kept/"+r.Origin.Cluster, &earlier); err != nil {
			return err
		}
	}
	homes := map[backupKey]string{}
	for _, each := range r.all {
		for _, key := range each.Backups {
			homes[key] = each.Name
		}
	}

	r.ledger.followMount(r.survey)
	found := &r.record.Storage
	for _, o := range r.survey.backups {
		e := r.entryOf(o)
		e.Mount = r.survey.mount
		e.Released = false
		if e.Size == 0 {
			e.Size = o.Size
			e.Unread = true
			e.Sum = earlier.Sums[digest(o.Name())]
		}
		if o.isManagedBy(r.Origin) && o.Contents != StateOnly && e.Repository == "" {
			e.Repository = homes[keyOf(o)]
		}
		if o.isManagedBy(r.Origin) && !found.Surveyed {
			found.Sequence = max(found.Sequence, o.Sequence)
		}
		r.ledger[o.Name()] = e
	}
	found.Surveyed = true

	maps.DeleteFunc(r.ledger, func(name string, e ledgerEntry) bool {
		isLongGone := e.Released && e.backup.Sequence < found.Sequence-rememberReleased
		return isLongGone || !e.backup.isManagedBy(r.Origin) && !r.survey.has(name)
	})
	return nil
}
