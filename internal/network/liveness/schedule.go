package liveness

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/proa-project/proa/internal/kube/standing"
)

// The budget of a round, in probes.
const (
	// MaxWatched peers are probed in every round. In a smaller cluster, that is all of them.
	MaxWatched = 24
	// rotated is how many of all peers, and how many of the lost ones, are probed in turn.
	rotated = 4

	// witnessed is for how many of its successors on the ring a node reports. Each node has as many witnesses, so a
	// failure causes no more writes than that.
	witnessed = standing.MaxReported
	// maxAccused keeps other nodes' reports from using up the budget.
	maxAccused = 6
)

// Interests select the peers that are watched closely in a large cluster, by name and most important first.
type Interests struct {
	// Accused are reported by other nodes. That is a reason to look, but no evidence.
	Accused []string
	// Busy get this node's traffic.
	Busy []string
}

// position returns a node's place on the ring. It is a hash, because hosts with adjacent names tend to fail together.
func position(name string) uint64 {
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint64(sum[:])
}

// sortRing orders the peers as they follow self on the ring.
func sortRing(self string, peers []*peer) {
	origin := position(self)
	distance := make(map[*peer]uint64, len(peers))
	for _, p := range peers {
		distance[p] = position(p.Name) - origin // it wraps around
	}
	slices.SortFunc(peers, func(a, b *peer) int { return cmp.Compare(distance[a], distance[b]) })
}

// chooseWatched returns the peers to probe in every round.
func chooseWatched(ring []*peer, byName map[string]*peer, in Interests) (watched []*peer) {
	add := func(p *peer) {
		if p != nil && len(watched) < MaxWatched && !slices.Contains(watched, p) {
			watched = append(watched, p)
		}
	}
	for _, p := range first(ring, witnessed) {
		add(p)
	}
	for _, p := range ring {
		if p.Vital {
			add(p)
		}
	}
	for _, name := range slices.Concat(first(in.Accused, maxAccused), in.Busy) {
		add(byName[name])
	}
	for _, p := range first(ring, MaxWatched) {
		add(p)
	}
	return watched
}

func first[T any](all []T, n int) []T { return all[:min(n, len(all))] }

// rotation hands out the elements of a list in turn.
type rotation int

func (r *rotation) next(all []*peer) (some []*peer) {
	for range min(rotated, len(all)) {
		*r = (*r + 1) % rotation(len(all))
		some = append(some, all[*r])
	}
	return some
}
