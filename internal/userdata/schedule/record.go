package schedule

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// After a failure, the delay doubles from firstRetry to maxRetry.
const firstRetry, maxRetry = 15 * time.Second, 30 * time.Minute

// record is the progress of the schedule, which all servers share.
type record struct {
	// To and Origin identify the schedule. A restored or copied cluster finds the record of another one.
	To     string `json:"to"`
	Origin Origin `json:"origin"`

	Good     attempt `json:"good,omitzero"`    // the last backup that the storage has intact
	Running  attempt `json:"running,omitzero"` // it is left behind if the uploader dies
	Failed   attempt `json:"failed,omitzero"`  // the last failure, until a backup has all that the settings ask for
	Failures int     `json:"failures,omitempty"`

	// Checks counts the attempts that have found volumes to be missing, without copying anything. Checked is the last.
	Checks  int       `json:"checks,omitempty"`
	Checked time.Time `json:"checked,omitzero"`

	Storage findings `json:"storage,omitzero"`
	Damage  damage   `json:"damage,omitzero"`
	Contest contest  `json:"contest,omitempty"`

	Lacking []control.BackupVolume `json:"claims,omitempty"` // those of Good that are not consistent
	Copies  inventory              `json:"-"`                // see Schedule.copiesKey
}

// findings are what one round tells the next about the storage. An earlier release drops them.
type findings struct {
	// Surveyed is set once the ledger has had the storage's backups. Sequence is the last of those, or of later uploads.
	Surveyed bool  `json:"surveyed,omitempty"`
	Sequence int64 `json:"sequence,omitempty"`
	// Unknown is why the last round could not tell which backups are intact.
	Unknown string `json:"unknown,omitempty"`
	Files   int    `json:"files,omitempty"`

	// Newest is the last modification that has been verified, on the storage's clock. 0 accepts all files as they are.
	Newest   int64    `json:"newest,omitempty"`
	Position float64  `json:"position,omitempty"` // of the next sample
	Corrupt  []string `json:"corrupt,omitempty"`  // objects and packs
	// Incomplete are the repositories that have lost data, as their Weights show; see weighUnreadable.
	Incomplete []string         `json:"incomplete,omitempty"`
	Weights    map[string]int64 `json:"weights,omitempty"`
	// Losses counts how often the last backup has been lost in short succession.
	Losses int `json:"losses,omitempty"`

	// SweepDue is set until a sweep has succeeded. Sweeps counts those that have not, and Swept is the last of them.
	SweepDue bool      `json:"sweepDue,omitempty"`
	Sweeps   int       `json:"sweeps,omitempty"`
	Swept    time.Time `json:"swept,omitzero"`
	// Locked is since when the locks of others have postponed all sweeps.
	Locked time.Time `json:"locked,omitzero"`
	// MakeRoom makes the sweep delete before it writes, and also what failed attempts have left for the next one to reuse.
	MakeRoom bool `json:"makeRoom,omitempty"`
}

// checkInterval returns the time between rounds. It grows with the listing, for which providers charge by the thousand files.
func (f findings) checkInterval() time.Duration {
	return time.Duration(min(1+f.Files/2000, 5)) * time.Minute
}

// damage is what is known to be wrong with the stored data.
type damage struct {
	Found time.Time `json:"found,omitzero"`  // when that was last noticed
	Files []string  `json:"files,omitempty"` // some of those that were damaged then
	// Backups are the sequence numbers of some of those that still lack data.
	Backups []int64 `json:"backups,omitempty"`
	// Kept are some of the objects, and files of earlier repositories, that are still damaged.
	Kept []string `json:"kept,omitempty"`
}

// damageAlarm is how long damage raises an alarm after it has been repaired, because the storage may be failing.
const damageAlarm = 24 * time.Hour

func (d *damage) note(files []string, now time.Time) {
	if len(files) > 0 {
		d.Found = now
		d.Files = files[:min(len(files), maxNamed)]
	}
}

type attempt struct {
	Node    string    `json:"node"`
	Time    time.Time `json:"time"`    // when it began, or failed
	Options string    `json:"options"` // see optionsOf
	// Retirements is how often the cluster had retired its keys when the attempt began.
	Retirements int    `json:"retirements,omitempty"`
	Name        string `json:"name,omitempty"`
	File        string `json:"file,omitempty"` // where a good attempt is on its node, if it was not uploaded
	Size        int64  `json:"size,omitempty"`
	Error       string `json:"error,omitempty"`  // of a good attempt, why old data was not deleted
	Hidden      string `json:"hidden,omitempty"` // of a good attempt, why the versions of expired backups were not deleted

	// These describe a good attempt.
	Uploaded   int64         `json:"uploaded,omitempty"` // bytes
	Duration   time.Duration `json:"duration,omitempty"`
	Repository string        `json:"repository,omitempty"` // the name of the one with its volumes
	Whole      string        `json:"whole,omitempty"`      // why it could not use a repository
	Postponed  string        `json:"postponed,omitempty"`  // why old data is to be deleted later
	Kept       string        `json:"kept,omitempty"`       // the earlier backup next to File
	LeftOut    string        `json:"leftOut,omitempty"`    // the result of Schedule.Stored
}

// optionsOf returns a digest of the settings whose change makes a backup due.
func optionsOf(b settings.Backup) string { return digest(fmt.Sprint(b.Volumes, b.Recipients)) }

// withKeys returns the record for a cluster that has retired its keys that often. A backup with retired keys does not
// count as recent, because its restore would bring them back.
func (r record) withKeys(retirements int) record {
	if r.Good.Retirements != retirements {
		r.Good.Options = ""
	}
	return r
}

// delay returns how long to wait before the next attempt.
func (r record) delay(b settings.Backup, now time.Time) time.Duration {
	switch {
	case r.Failures > 0 && r.Failed.Options != optionsOf(b):
		return 0
	case r.Failures > 0:
		return remaining(r.Failed.Time, min(b.Interval, backoff(r.Failures)), now)
	case r.Storage.Losses > 1 && r.Good.Options == "": // a storage that keeps losing backups must not cause one after another
		return remaining(r.Damage.Found, min(b.Interval, backoff(r.Storage.Losses-1)), now)
	case r.Checks > 0: // a node that was only restarting must not wait a whole interval
		return min(r.due(b, now), remaining(r.Checked, backoff(r.Checks), now))
	}
	return r.due(b, now)
}

// due returns how long the last good backup is recent enough.
func (r record) due(b settings.Backup, now time.Time) time.Duration {
	if r.Good.Options != optionsOf(b) {
		return 0
	}
	return remaining(r.Good.Time, b.Interval, now)
}

// sweepDelay returns how long to wait before the next sweep.
func (r record) sweepDelay(now time.Time) time.Duration {
	switch found := r.Storage; {
	case !found.SweepDue:
		return maxRetry
	case found.Sweeps > 0:
		return remaining(found.Swept, backoff(found.Sweeps), now)
	}
	return 0
}

func backoff(attempts int) time.Duration { return min(maxRetry, firstRetry<<min(attempts-1, 10)) }

// remaining returns what is left of a wait. One that begins in the future is over, because a clock was wrong.
func remaining(since time.Time, wait time.Duration, now time.Time) time.Duration {
	if age := now.Sub(since); age >= 0 && age < wait {
		return wait - age
	}
	return 0
}

// contents returns what the running attempt is to save. Whatever makes backups with volumes fail repeatedly, the state
// is saved once per interval.
func (r record) contents(b settings.Backup) Contents {
	stateIsAtRisk := r.Failures > 1 && r.due(b, r.Running.Time) == 0
	clockWentBack := r.Good.Time.After(r.Running.Time)
	hasJustSavedState := !r.Good.Time.Before(r.Failed.Time) && !clockWentBack
	if !b.Volumes || (stateIsAtRisk && !hasJustSavedState) {
		return StateOnly
	}
	return AllVolumes
}

// succeed ends the running attempt, which has stored o.
func (r record) succeed(b settings.Backup, o Object, records []archive.Record) record {
	good := r.Running
	good.Name, good.Size = o.Name(), o.Size
	good.Error, good.Hidden = r.Good.Error, r.Good.Hidden // until the next deletion
	next := record{To: r.To, Origin: r.Origin, Good: good, Copies: r.Copies, Storage: r.Storage, Damage: r.Damage, Contest: r.Contest}
	next.Storage.SweepDue = true
	next.Storage.Sweeps = 0

	switch {
	case o.Contents != StateOnly:
		next.Copies = r.Copies.after(o.Sequence, records)
		next.Lacking = next.Copies.describe(records)
	case b.Volumes: // they are still failing
		next.Failed, next.Failures = r.Failed, r.Failures
	}
	return next
}

// postpone ends the running attempt, for which volumes were missing. If finding that out is cheap, it is repeated soon.
func (r record) postpone(cheap bool, now time.Time) record {
	r.Running = attempt{}
	r.Checked = now
	r.Checks++
	if !cheap {
		r.Checks = 0
	}
	return r
}

// maxResumptions is how many attempts may add to the leftovers of the failed ones. They take about a day.
const maxResumptions = 50

// fail ends the running attempt.
func (r record) fail(reason string, isFull bool, now time.Time) record {
	r.Failed = r.Running
	r.Failed.Time = now
	r.Failed.Error = reason
	r.Running = attempt{}
	r.Failures++

	if isFull || r.Failures%maxResumptions == 0 {
		r.Storage.MakeRoom = true
		r.Storage.SweepDue = true
		r.Storage.Sweeps = 0
	}
	return r
}

// longestLock is how long locks may postpone the sweeps without an alarm. A forgotten `restic mount` renews its lock for ever.
const longestLock = 24 * time.Hour

// swept ends a sweep, given why it has failed, has been postponed, or has left versions behind.
func (r record) swept(failure, lock, versions error, now time.Time) record {
	switch since := r.Storage.Locked; {
	case lock == nil:
		r.Storage.Locked = time.Time{}
	case since.IsZero() || since.After(now):
		r.Storage.Locked = now
	case failure == nil && now.Sub(since) > longestLock:
		failure = fmt.Errorf("%w, since %s: end that program", lock, since.Local().Format(time.DateTime))
		lock = nil
	}

	r.Good.Error = oneLine(failure)
	r.Good.Postponed = oneLine(lock)
	r.Good.Hidden = oneLine(versions)
	r.Storage.Swept = now
	r.Storage.Sweeps++
	if failure == nil && lock == nil {
		r.Storage.SweepDue = false
		r.Storage.MakeRoom = false
	} else if errors.Is(failure, syscall.ENOSPC) {
		r.Storage.MakeRoom = true
	}
	return r
}
