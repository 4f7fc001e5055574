package schedule

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// These limits keep the record small, and a status readable.
const maxListed, maxNamed, maxReason = 100, 3, 300

// copies has the sequence numbers of the last backups with a volume, or 0. Retention keeps both.
type copies struct {
	Consistent int64 `json:"consistent,omitempty"`
	Any        int64 `json:"any,omitempty"`
}

// inventory is what the schedule's backups have of each volume that exists, by its name. The servers cannot read that
// from an encrypted backup.
type inventory map[string]copies

// after returns the inventory after a backup with volumes. It forgets those that were deleted, so their copies expire.
func (inv inventory) after(sequence int64, records []archive.Record) inventory {
	next := inventory{}
	for _, claim := range records {
		c := inv[claim.Volume]
		if claim.State == archive.Consistent {
			c.Consistent = sequence
		}
		if claim.Saved() {
			c.Any = sequence
		}
		if c != (copies{}) {
			next[claim.Volume] = c
		}
	}
	return next
}

// needs reports whether a backup has the last copy of a volume, or the last consistent one.
func (inv inventory) needs(o Object) bool {
	for _, c := range inv {
		if c.Consistent == o.Sequence || c.Any == o.Sequence {
			return true
		}
	}
	return false
}

// describe returns the records that are not consistent, those that are excluded on purpose last.
func (inv inventory) describe(records []archive.Record) []control.BackupVolume {
	var problems, excluded []control.BackupVolume
	for _, c := range records {
		described := control.BackupVolume{
			Volume: c.Volume, Node: c.Node, State: string(c.State), Reason: printable.Truncate(c.Reason, maxReason),
			LastConsistent: inv[c.Volume].Consistent,
		}
		if c.Name != "" {
			described.Claim = c.Namespace + "/" + c.Name
		}

		switch c.State {
		case archive.Consistent:
		case archive.Excluded, archive.Ignored:
			excluded = append(excluded, described)
		default:
			problems = append(problems, described)
		}
	}
	all := slices.Concat(problems, excluded)
	return all[:min(len(all), maxListed)]
}

// withCopiesIn returns the volumes without the references to copies that are in none of the backups.
func withCopiesIn(backups []Object, volumes []control.BackupVolume) []control.BackupVolume {
	volumes = slices.Clone(volumes)
	for i, v := range volumes {
		if !slices.ContainsFunc(backups, func(o Object) bool { return o.Sequence == v.LastConsistent }) {
			volumes[i].LastConsistent = 0
		}
	}
	return volumes
}

// summarize names the volumes that are missing or changed, or returns "".
func summarize(records []control.BackupVolume) string {
	var names []string
	for _, c := range records {
		if (archive.Record{State: archive.VolumeState(c.State)}).Failed() {
			names = append(names, fmt.Sprintf("%s (%s)", cmp.Or(c.Claim, c.Volume), c.State))
		}
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed], "and others")
	}
	return strings.Join(names, ", ")
}

// stored passes the running attempt to Stored.
func (s Schedule) stored(ctx context.Context, a *attempt, records []archive.Record) {
	if s.Stored != nil {
		a.LeftOut = printable.Truncate(s.Stored(ctx, a.Time, records), maxError)
	}
}
