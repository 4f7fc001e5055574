package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// This file decides whose backups count. Nothing in a store tells a recovery from a rehearsal, so the backups of a
// restored or cloned cluster are provisional until it has taken over.

// Takeover declares that an incarnation has replaced all that wrote backups before a sequence number. It is a file, of
// which only the name counts.
type Takeover struct {
	Origin
	Sequence int64
	// Disputed makes it the opposite: the incarnation has had two writers since that number. Earlier releases ignore it.
	Disputed bool
}

const takeoverPrefix, disputedSuffix = "takeover_", "_disputed"

func (t Takeover) name() string {
	name := fmt.Sprintf("%s%s_%06d_%d", takeoverPrefix, t.Cluster, t.Sequence, t.Incarnation)
	if t.Disputed {
		name += disputedSuffix
	}
	return name
}

// Takeovers returns those of all clusters, the last first.
func (s *Store) Takeovers(ctx context.Context) (all []Takeover, _ error) {
	names, err := s.names(ctx, ".", takeoverPrefix)
	for _, name := range names {
		t := Takeover{Disputed: strings.HasSuffix(name, disputedSuffix)}
		_, _ = fmt.Sscanf(strings.ReplaceAll(name, "_", " "), "takeover %s %d %d", &t.Cluster, &t.Sequence, &t.Incarnation)
		// A field that cannot be parsed gives another name. The next backups need room above the number.
		if t.name() == name && t.Sequence < 1<<(sequenceBits-1) {
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b Takeover) int { return cmp.Compare(b.Sequence, a.Sequence) })
	return all, err
}

// standing is whose backups of a cluster count.
type standing struct {
	last Object // of the incarnation that has taken over last, or else of the first one
	// rivals are the backups that other incarnations have written since then, the last first.
	rivals []Object
}

// standingOf needs the backups of one cluster: at least one, and sorted by lastFirst.
func standingOf(all []Object, takeovers []Takeover) (s standing) {
	first := slices.MinFunc(all, func(a, b Object) int { return cmp.Compare(a.Incarnation, b.Incarnation) })
	for _, owner := range slices.Concat(takeovers, []Takeover{{Origin: first.Origin}}) {
		last := slices.IndexFunc(all, func(o Object) bool { return o.Origin == owner.Origin })
		if owner.Disputed || last < 0 { // it may have been lost before its first backup
			continue
		}
		s.last = all[last]
		for _, o := range all {
			if o.Origin != owner.Origin && o.Sequence >= owner.Sequence {
				s.rivals = append(s.rivals, o)
			}
		}
		break
	}
	return s
}

// ProvisionalError means that the user must choose between the backups of two clusters with a common history.
type ProvisionalError struct{ Confirmed, Provisional Object }

func (ProvisionalError) Error() string {
	return "it has provisional backups, which may be from a rehearsal"
}

func ofCluster(all []Object, cluster string) []Object {
	return slices.DeleteFunc(slices.Clone(all), func(o Object) bool { return o.Cluster != cluster })
}

// history returns the backups of a cluster, and the takeovers.
func (s *Store) history(ctx context.Context, cluster string) ([]Object, []Takeover, error) {
	all, err := s.List(ctx)
	if err != nil {
		return nil, nil, err
	}
	takeovers, err := s.Takeovers(ctx)
	return ofCluster(all, cluster), takeovers, err
}

// takeoverSequence returns the number from which a cluster's backups follow its last takeover, or 0 if it has had none.
// Backups with a lower one are dismissed, so no later one may get it, even if users have deleted those.
func takeoverSequence(takeovers []Takeover, cluster string) int64 {
	if i := slices.IndexFunc(takeovers, func(t Takeover) bool { return t.Cluster == cluster }); i >= 0 {
		return takeovers[i].Sequence
	}
	return 0
}

// TakeOver makes a restore take the backups of the origin, whatever other incarnations have written so far.
func (s *Store) TakeOver(ctx context.Context, origin Origin) error {
	all, takeovers, err := s.history(ctx, origin.Cluster)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return errors.New(s.place.String() + " has no backup of this cluster")
	}

	sequence := max(nextSequence(all, origin.Cluster), takeoverSequence(takeovers, origin.Cluster)+1)
	return s.putTakeover(ctx, Takeover{Origin: origin, Sequence: sequence})
}

func (s *Store) putTakeover(ctx context.Context, t Takeover) error {
	_, err := s.put(ctx, t.name(), strings.NewReader("The name of this file tells proa whose backups to restore.\n"))
	return err
}

// inherits reports whether an origin takes over from an incarnation that it has replaced on its own host, which no
// rehearsal does.
func inherits(all []Object, takeovers []Takeover, origin Origin, predecessors []int64) bool {
	hasTakenOver := slices.ContainsFunc(takeovers, func(t Takeover) bool { return t.Origin == origin })
	if len(all) == 0 || hasTakenOver {
		return false
	}
	now := standingOf(all, takeovers)
	isStranger := func(o Object) bool { return o.Origin != origin && !slices.Contains(predecessors, o.Incarnation) }
	isSuccessor := slices.Contains(predecessors, now.last.Incarnation) && !slices.ContainsFunc(now.rivals, isStranger)
	return isSuccessor && !isDisputed(takeovers, now.last.Origin)
}

// lastTakeover returns the number of a cluster's last takeover that is no dispute, up to a limit, or 0.
func lastTakeover(takeovers []Takeover, cluster string, limit int64) int64 {
	for _, t := range takeovers {
		if t.Cluster == cluster && !t.Disputed && t.Sequence <= limit {
			return t.Sequence
		}
	}
	return 0
}

// disputeSince returns the first number from which an origin has had two writers, ignoring the disputes before another.
func disputeSince(takeovers []Takeover, origin Origin, settled int64) (from int64, exists bool) {
	for _, t := range slices.Backward(takeovers) {
		if t.Disputed && t.Origin == origin && t.Sequence >= settled {
			return t.Sequence, true
		}
	}
	return 0, false
}

// isDisputed reports whether an origin has had two writers since the cluster's last takeover.
func isDisputed(takeovers []Takeover, origin Origin) bool {
	_, exists := disputeSince(takeovers, origin, lastTakeover(takeovers, origin.Cluster, math.MaxInt64))
	return exists
}

// doubtOf returns the number from which the last backups of an origin may be a clone's. A takeover does not tell the two
// writers apart, so it ends that only with the backup that follows it.
func doubtOf(all []Object, takeovers []Takeover, origin Origin) (from int64, exists bool) {
	last := slices.IndexFunc(all, func(o Object) bool { return o.Origin == origin })
	if last < 0 {
		return 0, false
	}
	return disputeSince(takeovers, origin, lastTakeover(takeovers, origin.Cluster, all[last].Sequence))
}

// contest is why a restore would not take a schedule's last backup by itself.
type contest string

const ownProvisional, othersProvisional, disputed contest = "own", "others", "disputed"

// contestOf also reports whether the origin's next backup ends a doubt.
func contestOf(all []Object, takeovers []Takeover, origin Origin) (_ contest, awaitsBackup bool) {
	if isDisputed(takeovers, origin) {
		return disputed, false
	}
	if !slices.ContainsFunc(all, func(o Object) bool { return o.Origin == origin }) {
		return "", false
	}

	_, awaitsBackup = doubtOf(all, takeovers, origin)
	switch now := standingOf(all, takeovers); {
	case now.last.Origin != origin:
		return ownProvisional, awaitsBackup
	case len(now.rivals) > 0:
		return othersProvisional, awaitsBackup
	}
	return "", awaitsBackup
}

// alarm returns the message of its alarm, given --backup-to.
func (c contest) alarm(to string) string {
	whose := "its backups are provisional"
	switch c {
	case othersProvisional:
		whose = "another cluster with the same history has written backups there"
	case disputed:
		whose = "a server has been cloned or moved, and two may be writing there: no backup is deleted, and the new ones are provisional"
	}
	return fmt.Sprintf("%s, so a restore asks which to take; if this is the cluster in use, run `proa backup %s --take-over`", whose, to)
}
