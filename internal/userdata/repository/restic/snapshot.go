package restic

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"
)

// Snapshot is a root tree.
type Snapshot struct {
	ID       ID        `json:"-"`
	Time     time.Time `json:"time"`
	Tree     ID        `json:"tree"`
	Paths    []string  `json:"paths"`
	Hostname string    `json:"hostname,omitempty"`
	Tags     []string  `json:"tags,omitempty"`
	// Original is set if restic has made this snapshot from another, whose tree may differ.
	Original ID `json:"original,omitzero"`
	// Corrupt means that only the ID is known.
	Corrupt bool `json:"-"`
}

// Save stores all blobs, and then a snapshot. It returns the snapshot's ID.
func (w *Writer) Save(s Snapshot) (ID, error) {
	if err := w.Flush(); err != nil {
		return ID{}, err
	}
	w.usage = nil // the new blobs may complete other trees
	return w.SaveSnapshot(w.ctx, s)
}

// SaveSnapshot stores a snapshot of a tree that the repository has, and returns its ID.
func (r *Repository) SaveSnapshot(ctx context.Context, s Snapshot) (ID, error) {
	return r.saveJSON(ctx, snapshotsDir, s)
}

// RemoveSnapshot deletes a snapshot, but none of its data.
func (r *Repository) RemoveSnapshot(ctx context.Context, id ID) error {
	return r.files.Remove(ctx, nameOf(snapshotsDir, id))
}

// Snapshots returns the snapshots, the latest first. It reads each intact one only once.
func (r *Repository) Snapshots(ctx context.Context) (all []Snapshot, _ error) {
	files, err := r.list(ctx, snapshotsDir)
	if err != nil {
		return nil, err
	}
	unread := maps.Clone(files)
	for id, s := range r.snapshots {
		if _, exists := files[id]; exists {
			all = append(all, s)
			delete(unread, id)
		}
	}

	err = r.forEach(ctx, unread, func(ctx context.Context, id ID) (func(), error) {
		s, err := r.readSnapshot(ctx, id, files[id])
		if errors.Is(err, fs.ErrNotExist) {
			return func() {}, nil
		}
		return func() {
			all = append(all, s)
			if !s.Corrupt {
				r.snapshots[id] = s
			}
		}, err
	})
	slices.SortFunc(all, func(a, b Snapshot) int { return b.Time.Compare(a.Time) })
	return all, err
}

func (r *Repository) readSnapshot(ctx context.Context, id ID, size int64) (Snapshot, error) {
	s := Snapshot{ID: id}
	err := r.loadJSON(ctx, snapshotsDir, id, &s)
	if !errors.Is(err, ErrDamaged) {
		return s, err
	}

	// A snapshot that is intact, but cannot be decoded, may need any data.
	isIntact, readErr := r.isIntact(ctx, snapshotsDir, id, size)
	if readErr != nil {
		return s, readErr
	} else if isIntact {
		return s, err
	}
	return Snapshot{ID: id, Corrupt: true}, nil
}
