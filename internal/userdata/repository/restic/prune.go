package restic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Guard durably records that packs are about to be deleted, in place of its earlier record. It must fail if another
// process has become the writer, and that process must pass the record to LoadIndex. A writer that has been replaced can
// then delete only packs on which its successor does not rely, however late it does so.
type Guard func(condemned []ID) error

// maxCondemned limits the record of a Guard. A prune deletes more packs in several batches.
const maxCondemned = 4000

// ErrUnknownNeeds means that a prune has deleted no data, because a tree of Needs.Trees is lost. Users may have a copy of
// its pack, which would be useless without the data that it refers to.
var ErrUnknownNeeds = errors.New("cannot tell which data is needed")

// Needs are the root trees whose data a prune keeps.
type Needs struct {
	// Trees are those that restores read. The zero ID stands for one that is unknown.
	Trees []ID
	// Others keep whatever data can still be reached from them.
	Others []ID
	// Room makes the prune delete the unused packs before it writes, although restic then complains if it is interrupted.
	Room bool
}

// Prune deletes the packs of which less than half is needed. The caller must hold a lock for Pruning, and call Repair
// before and afterwards. After an error of either, the index must be loaded again.
func (r *Repository) Prune(ctx context.Context, needs Needs, guard Guard) error {
	// restic's locks allow it to add files during a backup.
	if files, err := r.list(ctx, indexDir); err != nil {
		return err
	} else if !r.hasIndexFiles(files) {
		if err := r.loadKeepingSuspects(ctx); err != nil {
			return err
		}
	}

	if err := r.Walk(ctx, slices.Concat(needs.Trees, needs.Others)); err != nil {
		return err
	}
	for _, tree := range needs.Trees {
		if r.usage.trees[tree] == LacksTrees {
			return ErrUnknownNeeds
		}
	}
	for id := range r.suspects { // it may have trees that refer to any chunk
		return fmt.Errorf("%w: %s: %w", ErrUnknownNeeds, nameOf(packsDir, id), ErrDamaged)
	}

	wasteful, unused := r.usage.wastefulPacks()
	if needs.Room {
		if err := r.deleteInBatches(ctx, wasteful[:unused], guard, r.removeCondemned); err != nil || len(r.suspects) > 0 {
			return err
		}
		wasteful = wasteful[unused:]
	}
	return r.deleteInBatches(ctx, wasteful, guard, r.deleteCondemned)
}

// deleteInBatches moves the needed blobs out of packs, and condemns those. It calls remove at least once.
func (r *Repository) deleteInBatches(ctx context.Context, packs []ID, guard Guard, remove func(context.Context, Guard) error) error {
	for {
		batch := packs[:min(len(packs), max(0, cmp.Or(r.maxBatch, maxCondemned)-len(r.condemned)))]
		packs = packs[len(batch):]
		if err := r.moveBlobs(ctx, batch, r.usage.needs); err != nil {
			return err
		}

		// One bad read must not cost the blobs of a pack. Repair reads it again.
		if len(r.suspects) > 0 {
			return r.loadKeepingSuspects(ctx)
		}
		r.condemned = append(r.condemned, batch...)
		if err := remove(ctx, guard); err != nil || len(packs) == 0 {
			return err
		}
	}
}

func (r *Repository) loadKeepingSuspects(ctx context.Context) error {
	suspects := r.suspects
	err := r.LoadIndex(ctx, r.condemned)
	maps.Copy(r.suspects, suspects)
	return err
}

// wastefulPacks returns the packs of which less than half is needed, the emptiest first, and how many are unused.
func (u *usage) wastefulPacks() (wasteful []ID, unused int) {
	const perBlob = 1 + 2*lengthSize + len(ID{})
	used := make([]int64, len(u.packs))
	for k := range kinds {
		for id, l := range u.blobs[k] {
			if u.needs(k, id) {
				used[l.pack] += int64(l.length) + int64(perBlob)
			}
		}
	}
	for number, p := range u.packs {
		if !p.gone && used[number] < p.size/2 {
			wasteful = append(wasteful, p.id)
			if used[number] == 0 && !u.needsDuplicates(p.id) {
				unused++
				used[number] = -1
			}
		}
	}
	slices.SortFunc(wasteful, func(a, b ID) int { return cmp.Compare(used[u.numbers[a]], used[u.numbers[b]]) })
	return wasteful, unused
}

func (u *usage) needsDuplicates(pack ID) bool {
	return slices.ContainsFunc(u.duplicates[pack], func(e entry) bool { return u.needs(e.Kind, e.ID) })
}

// moveBlobs copies the intact blobs that are needed to new packs, and forgets the old packs.
func (r *Repository) moveBlobs(ctx context.Context, old []ID, needs func(kind, ID) bool) error {
	for _, id := range old {
		if err := r.rescueDuplicates(ctx, id, needs); err != nil {
			return err
		}
	}

	// The index must not lead to the old packs, so that it can lead to the new ones.
	moving := map[ID][]placed{}
	for _, id := range old {
		moving[id] = nil
	}
	for k := range kinds {
		for id, l := range r.blobs[k] {
			p := r.packs[l.pack]
			if _, isOld := moving[p.id]; !isOld {
				continue
			}
			if needs(k, id) {
				moving[p.id] = append(moving[p.id], placed{l.entry(k, id), p})
			}
			delete(r.blobs[k], id)
		}
	}
	for _, id := range old {
		if p := &r.packs[r.numbers[id]]; p.id == id {
			p.gone = true
			if file, ok := r.indexFiles[p.indexed]; ok {
				file.stale = true
				r.indexFiles[p.indexed] = file
			}
		}
	}
	r.unindexed = slices.DeleteFunc(r.unindexed, func(p packContent) bool { return slices.Contains(old, p.ID) })

	if !slices.ContainsFunc(old, func(id ID) bool { return len(moving[id]) > 0 }) {
		return nil
	}
	w := r.NewWriter(ctx)
	defer w.Close()
	for _, id := range old {
		if err := w.copyBlobs(moving[id]); err != nil {
			return err
		}
	}
	return w.Flush()
}

// rescueDuplicates makes the index lead to the needed duplicates in a pack, unless their other copies prove intact.
func (r *Repository) rescueDuplicates(ctx context.Context, id ID, needs func(kind, ID) bool) error {
	duplicates := slices.DeleteFunc(slices.Clone(r.duplicates[id]), func(e entry) bool { return !needs(e.Kind, e.ID) })
	others := map[ID][]placed{} // by pack
	for _, e := range duplicates {
		if b, err := r.locate(e.Kind, e.ID); err == nil {
			others[b.pack.id] = append(others[b.pack.id], b)
		}
	}
	for other, blobs := range others {
		data, err := r.files.Get(ctx, nameOf(packsDir, other), 0, 0)
		if err != nil && !isLost(err) {
			return err
		}
		for _, b := range blobs {
			_, _ = r.decrypt(b, data, 0) // the index forgets a damaged blob
		}
	}

	for _, e := range duplicates {
		if _, known := r.blobs[e.Kind][e.ID]; !known {
			r.blobs[e.Kind][e.ID] = location{r.numbers[id], e.Offset, e.Length, e.Plain}
		}
	}
	delete(r.duplicates, id)
	return nil
}

// copyBlobs adds blobs of one pack. It skips those that are damaged, and makes their pack a suspect.
func (w *Writer) copyBlobs(blobs []placed) error {
	if len(blobs) == 0 {
		return nil
	}
	data, err := w.files.Get(w.ctx, nameOf(packsDir, blobs[0].pack.id), 0, 0)
	if err != nil {
		return err
	}
	slices.SortFunc(blobs, func(a, b placed) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, b := range blobs {
		if encoded, err := w.decrypt(b, data, 0); err == nil {
			if err := w.pack(b.entry, encoded); err != nil {
				return err
			}
		}
	}
	return nil
}

// deleteCondemned deletes the condemned packs, once no index file lists them.
func (r *Repository) deleteCondemned(ctx context.Context, guard Guard) error {
	if len(r.condemned)+len(r.obsoleteIndexes())+len(r.unindexed) == 0 {
		return nil
	}
	if err := guard(r.condemned); err != nil {
		return err
	}
	if err := r.rewriteIndex(ctx); err != nil {
		return err
	}
	return r.removePacks(ctx)
}

// removeCondemned is deleteCondemned for a storage that has no room for an index file.
func (r *Repository) removeCondemned(ctx context.Context, guard Guard) error {
	if err := guard(r.condemned); err != nil {
		return err
	}
	return r.removePacks(ctx)
}

func (r *Repository) removePacks(ctx context.Context) error {
	if err := r.removeAll(ctx, packsDir, r.condemned); err != nil {
		return err
	}
	r.condemned = nil
	return nil
}
