package restic

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
)

// Exclude makes the index forget the corrupt blobs of the given packs, and of those that have given cause for suspicion.
// It changes no file. A blob counts as lost even if it has an intact duplicate, because a restore may read either.
func (r *Repository) Exclude(ctx context.Context, packs []ID) {
	blobs := map[uint32][]entry{} // by the number of their pack
	for _, id := range slices.AppendSeq(slices.Clone(packs), maps.Keys(r.suspects)) {
		if number := r.numbers[id]; number != 0 && !r.packs[number].gone {
			blobs[number] = slices.Clone(r.duplicates[id])
		}
	}
	if len(blobs) == 0 {
		return
	}
	for k := range kinds {
		for id, l := range r.blobs[k] {
			if _, isSuspect := blobs[l.pack]; isSuspect {
				blobs[l.pack] = append(blobs[l.pack], l.entry(k, id))
			}
		}
	}

	r.usage = nil
	for number, entries := range blobs {
		data, _ := r.files.Get(ctx, nameOf(packsDir, r.packs[number].id), 0, 0) // an unreadable pack has no intact blob
		for _, e := range entries {
			_, _ = r.decrypt(placed{e, r.packs[number]}, data, 0) // it forgets a corrupt one
		}
	}
}

// Repair reads the given packs, and those that have given cause for suspicion. It returns the names of those that are
// corrupt or lost. It saves the intact blobs of the corrupt ones and deletes them, so that the next backup stores the
// other blobs again. It never deletes a pack that seems lost, because that may come back.
func (r *Repository) Repair(ctx context.Context, packs []ID, guard Guard) (damaged []string, _ error) {
	candidates := slices.AppendSeq(slices.Clone(packs), maps.Keys(r.suspects))
	if len(candidates) == 0 {
		return nil, nil
	}
	slices.SortFunc(candidates, compareIDs)
	sizes, err := r.list(ctx, packsDir)
	if err != nil {
		return nil, err
	}

	var corrupt []ID
	for _, id := range slices.Compact(candidates) {
		size, isListed := sizes[id]
		isIntact, err := r.isIntact(ctx, packsDir, id, size)
		switch isLost := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) && !isListed; {
		case isIntact:
			continue
		case err == nil:
			corrupt = append(corrupt, id)
		case !isLost:
			return nil, err
		}
		damaged = append(damaged, nameOf(packsDir, id))
	}

	// This brings back the blobs that a bad read has made the index forget, and drops those of lost packs.
	r.trees = treeCache{}
	if err := r.LoadIndex(ctx, r.condemned); err != nil {
		return damaged, err
	}
	for {
		batch := corrupt[:min(len(corrupt), maxCondemned)]
		corrupt = corrupt[len(batch):]
		if err := r.moveBlobs(ctx, batch, func(kind, ID) bool { return true }); err != nil {
			return damaged, err
		}
		r.condemned = append(r.condemned, batch...)
		if err := r.deleteCondemned(ctx, guard); err != nil {
			return damaged, err
		}
		if len(corrupt) == 0 {
			break
		}
	}
	if err := guard(nil); err != nil { // users may put intact copies of these packs back
		return damaged, err
	}
	return damaged, r.LoadIndex(ctx, nil) // other packs may have copies of the lost blobs
}

// isIntact reads a file, and if that fails its hash, once more. A response of another size than the listed one proves nothing.
func (r *Repository) isIntact(ctx context.Context, dir string, id ID, size int64) (bool, error) {
	for range 2 {
		data, err := r.files.Get(ctx, nameOf(dir, id), 0, 0)
		switch {
		case err != nil:
			return false, err
		case Hash(data) == id:
			return true, nil
		case int64(len(data)) != min(size, MaxFile):
			return false, fmt.Errorf("the storage lists %s with %d bytes, but returns %d", nameOf(dir, id), size, len(data))
		}
	}
	return false, nil
}
