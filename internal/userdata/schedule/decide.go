package schedule

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// facts are the input of decide.
type facts struct {
	settings settings.Backup
	now      time.Time
	record   record
	ledger   ledger
	survey   survey
	// unlisted is why there is no survey. unverified is why the ledger may not describe the one that there is.
	unlisted, unverified error
	isClone              bool
}

// plan is what a round does next.
type plan struct {
	record   record
	obstacle error     // why nothing can be stored
	dispute  *Takeover // to be stored first
	backUp   bool

	// sweep deletes the expired objects, and with sweepData also the volumes of the released backups.
	sweep, sweepData bool
	expired          []Object
	released         map[string]bool // by name; they have expired, whether they are listed or not
	anchor           Object          // the backup from which retention counts
}

// decide tells what is good, what is missing and what may be deleted. It deletes nothing unless all is known.
func decide(f facts) (p plan) {
	p = plan{record: f.record, obstacle: f.unlisted}
	if f.unlisted != nil {
		p.record.Storage.Unknown = oneLine(f.unlisted)
		p.backUp = p.record.delay(f.settings, f.now) == 0
		return p
	}

	own := slices.DeleteFunc(slices.Clone(f.survey.backups), func(o Object) bool { return !o.isManagedBy(f.record.Origin) })
	good := slices.DeleteFunc(slices.Clone(own), func(o Object) bool { return !f.isIntact(o) || f.ledger[o.Name()].Foreign })
	p.record = f.withLast(good)
	p.record.Lacking = withCopiesIn(good, p.record.Lacking)
	p.record.Damage = f.damage(p.record.Damage, own)
	p.record.Storage.Unknown = oneLine(f.unverified)
	if isBack := f.record.Storage.Unknown != "" && f.unverified == nil; isBack {
		p.record.Failed.Options = "" // the next attempt need not wait
	}

	var awaitsBackup bool
	p.dispute = f.dispute(own)
	p.record.Contest, awaitsBackup = contestOf(f.survey.backups, f.survey.takeovers, f.record.Origin)
	if p.dispute != nil {
		p.record.Contest = disputed
	}
	if awaitsBackup {
		p.record.Good.Options = ""
	}
	p.backUp = p.record.delay(f.settings, f.now) == 0

	// Another writer with this origin has its own guard, so any deletion may cost it data.
	mayDelete := f.unverified == nil && p.record.Contest != disputed
	p.sweep = mayDelete && p.record.sweepDelay(f.now) == 0
	p.sweepData = p.record.Failures == 0 || p.record.Storage.MakeRoom
	p.released = map[string]bool{}
	if len(good) > 0 {
		p.anchor = good[0]
		p.expired = f.expiredListed(own, good)
	}
	for _, o := range slices.Concat(p.expired, f.expiredUnlisted(own, p.anchor)) {
		p.released[o.Name()] = true
	}
	return p
}

// isIntact reports whether a restore of a listed backup finds all that it reads.
func (f facts) isIntact(o Object) bool {
	e, found := f.ledger[o.Name()], f.record.Storage
	hasVolumes := e.Lack == restic.LacksNothing && !slices.Contains(found.Incomplete, e.Repository)
	return hasVolumes && o.Size == e.Size && !slices.Contains(found.Corrupt, o.Name())
}

// withLast returns the record with the last good backup that the storage has. If that is another, a backup is due.
func (f facts) withLast(good []Object) record {
	r := f.record
	var last attempt
	if len(good) > 0 {
		e := f.ledger[good[0].Name()]
		last = attempt{Name: good[0].Name(), Time: good[0].Created, Size: e.Size, Repository: e.Repository, Retirements: e.Retirements}
	}
	if last.Name == r.Good.Name || r.Good.File != "" {
		if r.Good.Options != "" && remaining(r.Good.Time, maxRetry, f.now) == 0 {
			r.Storage.Losses = 0
		}
		return r
	}

	isLost := r.Good.Name != "" && !slices.ContainsFunc(good, func(o Object) bool { return o.Name() == r.Good.Name })
	if isLost {
		r.Damage.note([]string{r.Good.Name}, f.now)
		r.Storage.Losses++
	}
	last.Error = r.Good.Error
	last.Hidden = r.Good.Hidden
	r.Good = last
	r.Lacking = nil
	return r
}

func (f facts) damage(before damage, own []Object) (d damage) {
	if remaining(before.Found, damageAlarm, f.now) > 0 {
		d = damage{Found: before.Found, Files: before.Files}
	}
	for _, o := range own {
		if !f.isIntact(o) && len(d.Backups) < maxListed {
			d.Backups = append(d.Backups, o.Sequence)
		}
	}
	for _, name := range f.record.Storage.Corrupt {
		if f.survey.has(name) {
			d.Kept = append(d.Kept, name)
		}
	}
	d.Kept = append(d.Kept, f.record.Storage.Incomplete...)
	d.Kept = d.Kept[:min(len(d.Kept), maxNamed)]
	return d
}

// dispute returns the file that reports a second writer, if the storage needs one.
func (f facts) dispute(own []Object) *Takeover {
	origin := f.record.Origin
	if isDisputed(f.survey.takeovers, origin) {
		return nil
	}

	settled := takeoverSequence(f.survey.takeovers, origin.Cluster)
	var from []int64
	if f.isClone && len(f.ledger.held(origin)) > 0 {
		from = append(from, max(f.record.Storage.Sequence+1, settled))
	}
	for _, o := range own {
		if f.ledger[o.Name()].Foreign && o.Sequence >= settled {
			from = append(from, o.Sequence)
		}
	}
	if len(from) == 0 {
		return nil
	}
	return &Takeover{Origin: origin, Sequence: slices.Min(from), Disputed: true}
}

// expiredListed returns the objects to delete. A damaged backup expires as if it were good, but takes no good one's place.
func (f facts) expiredListed(own, good []Object) []Object {
	amongGood := expired(good, good[0], f.settings.Keep)
	return slices.DeleteFunc(expired(own, good[0], f.settings.Keep), func(o Object) bool {
		return f.record.Copies.needs(o) || slices.Contains(good, o) && !slices.Contains(amongGood, o)
	})
}

// expiredUnlisted returns the other backups whose volumes may go. One that is merely not listed keeps them until it would
// have expired, because someone may have hidden it or moved it away. So does one whose upload may still complete, unless
// its volumes fill the storage.
func (f facts) expiredUnlisted(own []Object, anchor Object) (old []Object) {
	all := slices.Clone(own)
	for _, e := range f.ledger.held(f.record.Origin) {
		switch {
		case f.survey.has(e.backup.Name()):
		case e.Size == 0 && f.record.Storage.MakeRoom:
			old = append(old, e.backup)
		default:
			all = append(all, e.backup)
		}
	}
	slices.SortFunc(all, lastFirst)

	isKept := func(o Object) bool { return f.survey.has(o.Name()) || f.record.Copies.needs(o) }
	return append(old, slices.DeleteFunc(expired(all, anchor, f.settings.Keep), isKept)...)
}

// checkMounted returns an error if a directory has none of the known backups, and is on another filesystem than they were.
// It is then the mount point of their share, on the disk that the backups are to outlive.
func checkMounted(r record, l ledger, v survey) error {
	var last ledgerEntry
	for _, e := range l {
		if e.Size > 0 && e.backup.Sequence > last.backup.Sequence {
			last = e
		}
	}
	for name, e := range l {
		predatesShare := e.Mount == v.mount && isBelow(last.Mount, v.mount) // it shows again when that is unmounted
		if v.has(name) && !predatesShare {
			return nil
		}
	}

	// An earlier release has recorded no mount point, and a restored cluster does not know the latest backups.
	hadBackups := last.Size > 0 || r.Good.Name != "" && r.Good.File == ""
	hasLater := len(v.backups) > 0 && v.backups[0].Sequence > last.backup.Sequence
	isMountedLate := isBelow(v.mount, last.Mount) && strings.HasPrefix(r.To+"/", v.mount+"/")
	if !hadBackups || hasLater || isMountedLate || last.Mount == v.mount || !strings.HasPrefix(r.To, "/") {
		return nil
	}
	return fmt.Errorf("%s lacks the latest backups, and is not on their filesystem: mount that or, if it is lost, "+
		"pass another directory to --backup-to", r.To)
}

// isBelow reports whether one mount point is inside another, which must be known.
func isBelow(inner, outer string) bool {
	return outer != "" && inner != outer && strings.HasPrefix(inner, strings.TrimSuffix(outer, "/")+"/")
}
