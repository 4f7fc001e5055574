package schedule

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// This file compares objects and packs with their checksums. That needs no password.

const (
	// readBackCycle is the time in which the samples go through all files.
	readBackCycle = 30 * 24 * time.Hour
	// readPiece is how much of a file is held at a time. maxReread is how much a round reads of the files that have
	// changed, and the size up to which a file is read outside its turn. Both are in bytes.
	readPiece, maxReread = 16 << 20, 256 << 20
	// maxCorrupt limits findings.Corrupt.
	maxCorrupt = 500
)

// readBack reads the files that others have changed. withSample adds the next sample, and the files that were corrupt.
func (r *round) readBack(ctx context.Context, previous survey, withSample bool) error {
	found := &r.record.Storage
	names, newest := r.changed(previous)
	position := found.Position
	if withSample {
		share := min(1, float64(r.Settings.Interval)/float64(readBackCycle))
		names = append(names, r.sample(position, share)...)
		position = math.Mod(position+share, 1)
	}
	for _, o := range r.survey.backups {
		if e := r.ledger[o.Name()]; o.isManagedBy(r.Origin) && (e.Unread || e.Sum == nil) && o.Size <= maxReread {
			names = append(names, o.Name())
		}
	}

	// A file that is missing may come back as it was.
	if len(found.Corrupt) > maxCorrupt/2 {
		found.Corrupt = slices.DeleteFunc(found.Corrupt, func(name string) bool { return !r.survey.has(name) })
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		isIntact, err := r.matchesSum(ctx, name)
		if isAbsent(err) { // it has just been deleted, or no file may be read
			continue
		}
		if err != nil { // the file counts as corrupt until it can be read, unless the whole storage is away
			r.Log.Warn("Failed to read back a part of a backup", "name", name, "err", err)
			if _, err := r.store.List(ctx); err != nil {
				return err
			}
		}

		found.Corrupt = slices.DeleteFunc(found.Corrupt, func(other string) bool { return other == name })
		if !isIntact && len(found.Corrupt) == maxCorrupt {
			return nil // the next round continues, once those are repaired
		} else if !isIntact {
			found.Corrupt = append(found.Corrupt, name)
		}
	}
	found.Newest = newest
	found.Position = position
	return nil
}

// changed returns the next of this incarnation's files that others have written, and findings.Newest after those.
func (r *round) changed(previous survey) (names []string, newest int64) {
	files, since := r.survey.files, r.record.Storage.Newest
	var later []string
	for name, file := range files {
		if file.modified > since {
			later = append(later, name)
		}
	}
	slices.SortFunc(later, func(a, b string) int { return cmp.Compare(files[a].modified, files[b].modified) })

	newest = since
	var size int64
	for _, name := range later {
		if size > maxReread && files[name].modified > newest {
			break
		}
		newest = files[name].modified

		isOwn := strings.HasPrefix(name, r.ownPrefix()) || r.ledger[name].backup.Origin == r.Origin
		isFromThisRound := previous.files != nil && !previous.has(name)
		if since != 0 && isOwn && !isFromThisRound && r.sumOf(name) != nil {
			names = append(names, name)
			size += files[name].size
		}
	}
	return names, newest
}

// sample returns a share of the files, and the small ones that were corrupt. Each file has a place between 0 and 1.
func (r *round) sample(start, share float64) []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(r.survey.files)), func(name string) bool {
		sum := sha256.Sum256([]byte(name))
		place := float64(binary.BigEndian.Uint32(sum[:])) / (1 << 32)
		isInTurn := math.Mod(place-start+1, 1) < share && r.ledger[name].backup.Incarnation <= r.Origin.Incarnation
		isRechecked := r.survey.files[name].size <= maxReread && slices.Contains(r.record.Storage.Corrupt, name)
		return !isInTurn && !isRechecked
	})
}

// packID returns the SHA-256 of a pack, given its path in its repository.
func packID(name string) (id restic.ID, isPack bool) {
	isPack = strings.HasPrefix(name, "data/") && id.UnmarshalText([]byte(path.Base(name))) == nil
	return id, isPack
}

// sumOf returns the SHA-256 that a file must have, or nil if that is unknown.
func (r *round) sumOf(name string) []byte {
	_, inRepository, _ := strings.Cut(name, "/")
	if id, isPack := packID(inRepository); isPack {
		return id[:]
	}
	return r.ledger[name].Sum
}

// matchesSum reads a file, and if that has another checksum, once more. It records the checksum of an object that has none.
func (r *round) matchesSum(ctx context.Context, name string) (bool, error) {
	for range 2 {
		hash := sha256.New()
		for offset := int64(0); offset < r.survey.files[name].size; offset += readPiece {
			piece, err := r.store.getFile(ctx, name, offset, readPiece)
			if err != nil {
				return false, err
			}
			hash.Write(piece)
		}

		r.noteReading(name, hash.Sum(nil))
		if bytes.Equal(hash.Sum(nil), r.sumOf(name)) {
			return true, nil
		}
	}
	return false, nil
}

// noteReading completes the ledger's entry of an object. An empty one is no backup, so it tells nothing.
func (r *round) noteReading(name string, sum []byte) {
	e, isObject := r.ledger[name]
	size := r.survey.files[name].size
	if !isObject || size == 0 {
		return
	}

	if e.Sum == nil {
		e.Sum = sum
	}
	if bytes.Equal(e.Sum, sum) {
		e.Size = size
	}
	e.Unread = false
	r.ledger[name] = e
}

// corruptPacks returns those of a repository that are listed.
func (r *round) corruptPacks(repository string) (ids []restic.ID) {
	for _, name := range r.record.Storage.Corrupt {
		if inRepository, ok := strings.CutPrefix(name, repository+"/"); ok && r.survey.has(name) {
			id, _ := packID(inRepository)
			ids = append(ids, id)
		}
	}
	return ids
}
