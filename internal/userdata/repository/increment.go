package repository

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// reference is the content of the entry that stands for the volumes in a repository.
type reference struct {
	ID   restic.ID `json:"id"`
	Tree restic.ID `json:"tree"`
}

// Increment adds the volumes of one backup to a repository.
type Increment struct {
	Repository *restic.Repository // with its index loaded
	Location   archive.Location
	Earlier    []restic.Snapshot // the latest first
	Pending    restic.Snapshot   // the new one; Save sets its tree
	// Confirm is called before the restic snapshot is stored, and prevents that if it fails.
	Confirm func() error
	// Size is the size of the files without their holes, once all nodes have been received.
	Size int64

	writer *restic.Writer
	nodes  []restic.Node
	// granted are the chunks that each node may refer to: those of its last backup, and those that it has sent.
	granted map[string]chunkSet
}

func (inc *Increment) grantedTo(node string) chunkSet {
	if inc.granted == nil {
		inc.granted = map[string]chunkSet{}
	}
	if _, exists := inc.granted[node]; !exists {
		inc.granted[node] = newChunkSet()
	}
	return inc.granted[node]
}

// Begin must be called first. The result ends the background work.
func (inc *Increment) Begin(ctx context.Context) (end func()) {
	inc.writer = inc.Repository.NewWriter(ctx)
	return inc.writer.Close
}

// Save stores the restic snapshot, and adds the entry that refers to it.
func (inc *Increment) Save(w *archive.Writer) (err error) {
	if inc.Pending.Tree, err = inc.saveDir(inc.nodes); err != nil {
		return err
	}
	if err := inc.writer.Flush(); err != nil {
		return err
	}
	if err := inc.Confirm(); err != nil {
		return err
	}
	id, err := inc.writer.Save(inc.Pending)
	if err != nil {
		return err
	}

	ref, err := json.Marshal(reference{ID: id, Tree: inc.Pending.Tree})
	if err != nil {
		return err
	}
	return w.Bytes(archive.RepositoryName, ref)
}

func (inc *Increment) saveDir(nodes []restic.Node) (restic.ID, error) {
	slices.SortFunc(nodes, func(a, b restic.Node) int { return cmp.Compare(a.Name, b.Name) })
	tree := inc.writer.NewTree()
	for _, n := range nodes {
		if err := tree.Add(n); err != nil {
			return restic.ID{}, err
		}
	}
	return tree.Save()
}
