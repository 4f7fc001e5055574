package schedule

import (
	"context"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/settings"
)

const (
	// statusTimeout bounds the read of the record for a status.
	statusTimeout = 2 * time.Second
	// firstAttemptWithin allows for a server's start and an election.
	firstAttemptWithin = 5 * time.Minute
)

// Status returns the state of the cluster's backups, on any server and without a quorum.
func (s Schedule) Status(ctx context.Context) (*control.Backup, control.BackupHealth) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	r, err := s.load(ctx, clientv3.WithSerializable())
	st, health := r.status(s.Settings), r.health(s.Settings, s.Started, s.Now())
	st.RetiredKeys = r.Good.Retirements != s.Retirements() // also if the record is new, or unknown
	if err != nil {
		health.Alarms = nil
		health.Alarmf(control.BackupOverdue, "the last backup is unknown: %v", err)
	}
	_, err = LoadConfig(s.Settings.S3Config)
	isReported := oneLine(err) == r.Failed.Error || oneLine(err) == r.Storage.Unknown
	if err != nil && s.Settings.To.Dir == "" && !isReported {
		health.Alarmf(control.BackupMisconfigured, "this server cannot upload when it leads: %v", err)
	}

	for _, alarm := range health.Alarms {
		st.Problems = append(st.Problems, alarm.Message)
	}
	return st, health
}

// status describes the record, without its problems.
func (r record) status(b settings.Backup) *control.Backup {
	st := &control.Backup{To: b.To.String(), Uploader: r.Running.Node, Lacking: r.Lacking}
	if o, ok := parseName(r.Good.Name); ok {
		st.Last, st.Time, st.Size = st.To+"/"+r.Good.Name, r.Good.Time, r.Good.Size
		st.Partial = o.Contents == SomeVolumes || summarize(r.Lacking) != ""
		st.Volumes, st.Encrypted = o.Contents == AllVolumes && !st.Partial, o.Encrypted
		st.Uploaded = r.Good.Uploaded
	}
	if r.Good.Repository != "" {
		st.Repository = st.To + "/" + r.Good.Repository
	}
	if r.Good.Whole != "" {
		st.Notes = append(st.Notes, "each backup is a full copy until the credentials have s3:GetObject: "+r.Good.Whole)
	}
	if r.Good.Postponed != "" {
		st.Notes = append(st.Notes, "the data of expired backups is deleted later: "+r.Good.Postponed)
	}
	if r.Good.LeftOut != "" {
		st.Notes = append(st.Notes, "left out on "+r.Good.Node+": "+r.Good.LeftOut)
	}
	if r.Good.File != "" {
		st.Local = true
		st.Last = r.Good.Node + ":" + r.Good.File
	}
	if r.Good.Kept != "" {
		st.Notes = append(st.Notes, "an earlier backup may have the only copy of a volume: "+r.Good.Node+":"+r.Good.Kept)
	}
	if r.Good.Hidden != "" { // the bucket may be meant to keep them
		st.Notes = append(st.Notes, "expired backups are only hidden, unless a lifecycle rule deletes old versions: "+r.Good.Hidden)
	}
	return st
}

// health returns the problems of the record, on a server that has been running since started.
func (r record) health(b settings.Backup, started, now time.Time) control.BackupHealth {
	h := control.BackupHealth{Schedule: control.OffsiteSchedule, LastSuccess: r.Good.Time}
	h.Size = r.Good.Size
	h.Uploaded = r.Good.Uploaded
	h.Duration = r.Good.Duration
	if len(b.Recipients) == 0 {
		h.Alarmf(control.BackupNotUploaded, "backups stay on the server, because they would not be encrypted: make a key with "+
			"`age-keygen -o key.txt`, and run `proa up --backup-recipients PUBLIC-KEY`, or pass %s for clear text", settings.NoEncryption)
	}
	if r.Failures > 0 {
		h.Alarmf(control.BackupFailed, "failed on %s at %s: %s", r.Failed.Node, r.Failed.Time.Local().Format(time.DateTime), r.Failed.Error)
	}
	if unknown := r.Storage.Unknown; unknown != "" && (r.Failures == 0 || unknown != r.Failed.Error) {
		h.Alarmf(control.BackupFailed, "the backups cannot be checked: %s", unknown)
	}

	attempted := r.Good.Name != "" || r.Running.Node != "" || r.Failures > 0
	if !attempted && now.Sub(started) > firstAttemptWithin {
		h.Alarmf(control.BackupOverdue, "none has been attempted: check that all servers run this release, and have --backup-to")
	} else {
		h.CheckOverdue(b.Interval, started, now)
	}

	if names := summarize(r.Lacking); names != "" {
		h.Alarmf(control.BackupIncomplete, "the last backup lacks a good copy of %s", names)
	}
	if text := r.Damage.alarm(now); text != "" {
		h.Alarmf(control.BackupDamaged, "%s", text)
	}
	if r.Contest != "" {
		h.Alarmf(control.BackupProvisional, "%s", r.Contest.alarm(b.To.String()))
	}
	if r.Good.Error != "" {
		h.Alarmf(control.BackupNotPruned, "old data is not deleted: %s", r.Good.Error)
	}
	return h
}

// alarm returns the message of its alarm, or "".
func (d damage) alarm(now time.Time) string {
	var parts []string
	if len(d.Backups) > 0 {
		parts = append(parts, fmt.Sprintf("the backups %06d are damaged, or have lost data", d.Backups))
	}
	if len(d.Kept) > 0 {
		parts = append(parts, "the storage has damaged "+strings.Join(d.Kept, ", ")+": put back an intact copy, or delete it")
	}
	if len(parts) == 0 && remaining(d.Found, damageAlarm, now) > 0 {
		return fmt.Sprintf("%s was found lost or corrupt at %s; the data is uploaded again, but check the storage and its lifecycle rules",
			strings.Join(d.Files, ", "), d.Found.Local().Format(time.DateTime))
	}
	return strings.Join(parts, "; ")
}
