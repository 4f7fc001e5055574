package restic

import (
	"context"
	"errors"
)

// Lack is what the repository has lost of a tree and all below it. The values are stored.
type Lack uint8

// The values of Lack, from the best to the worst.
const (
	LacksNothing Lack = iota
	LacksChunks
	LacksTrees
)

// usage is the blobs that some root trees need.
type usage struct {
	*Repository
	roots  map[ID]bool
	chunks map[ID]struct{}
	trees  map[ID]Lack
	others map[ID]Lack // the trees that only Lacks has visited
}

func (r *Repository) newUsage() *usage {
	return &usage{Repository: r, chunks: map[ID]struct{}{}, trees: map[ID]Lack{}, others: map[ID]Lack{}}
}

// Walk finds the blobs that the root trees need. It continues the previous walk if that has had no other roots.
func (r *Repository) Walk(ctx context.Context, roots []ID) error {
	wanted := map[ID]bool{}
	for _, root := range roots {
		wanted[root] = true
	}
	u := r.usage
	if u == nil || !isSubset(u.roots, wanted) {
		u = r.newUsage()
	}
	u.roots = wanted

	r.usage = nil // a partial result must not be continued
	for root := range wanted {
		if _, err := u.walk(ctx, root, true); err != nil {
			return err
		}
	}
	r.usage = u
	return nil
}

func isSubset(part, whole map[ID]bool) bool {
	for id := range part {
		if !whole[id] {
			return false
		}
	}
	return true
}

// Lacks returns what a restore of a tree would miss. It reads only what Walk has not.
func (r *Repository) Lacks(ctx context.Context, tree ID) (Lack, error) {
	if r.usage == nil {
		r.usage = r.newUsage()
	}
	return r.usage.walk(ctx, tree, false)
}

func (u *usage) walk(ctx context.Context, tree ID, isNeeded bool) (lack Lack, err error) {
	results := u.others
	if _, seen := u.trees[tree]; seen || isNeeded {
		results = u.trees
	}
	if lack, seen := results[tree]; seen {
		return lack, nil
	}

	err = readEntries(ctx, u.Repository, tree, func(n *references) error {
		for _, id := range n.Content {
			if _, exists := u.blobs[dataBlob][id]; !exists {
				lack = max(lack, LacksChunks)
			}
			if isNeeded {
				u.chunks[id] = struct{}{}
			}
		}
		if n.Type != Dir {
			return nil
		}
		below, err := u.walk(ctx, n.Subtree, isNeeded)
		lack = max(lack, below)
		return err
	})
	if errors.Is(err, ErrDamaged) {
		lack = LacksTrees
	} else if err != nil {
		return lack, err
	}
	results[tree] = lack
	return lack, nil
}

func (u *usage) needs(k kind, id ID) (needed bool) {
	if k == treeBlob {
		_, needed = u.trees[id]
	} else {
		_, needed = u.chunks[id]
	}
	return needed
}
