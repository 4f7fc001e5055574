package control

import (
	"fmt"
	"time"
)

// The schedules of backups.
const (
	OffsiteSchedule  = "offsite"  // the cluster has one
	SnapshotSchedule = "snapshot" // each server has one
)

// The reasons of a BackupAlarm, which events, metrics and findings share.
const (
	BackupFailed        = "BackupFailed"
	BackupOverdue       = "BackupOverdue"
	BackupIncomplete    = "BackupIncomplete"    // a claim is missing, or has changed during the copy
	BackupDamaged       = "BackupDamaged"       // stored data is lost or corrupt
	BackupNotPruned     = "BackupNotPruned"     // old data cannot be deleted
	BackupMisconfigured = "BackupMisconfigured" // this server would fail if it took over
	BackupNotUploaded   = "BackupNotUploaded"   // the schedule has no recipients, so its backups stay on a server
	BackupProvisional   = "BackupProvisional"   // a restore would ask whose backup to take
)

// BackupHealth is the state of one schedule of backups, as a server sees it.
type BackupHealth struct {
	Schedule    string        `json:"schedule"`
	LastSuccess time.Time     `json:"lastSuccess,omitzero"`
	Alarms      []BackupAlarm `json:"alarms,omitempty"`

	// These describe the last success of the off-site schedule. The sizes are in bytes.
	Size     int64         `json:"size,omitempty"`
	Uploaded int64         `json:"uploaded,omitempty"`
	Duration time.Duration `json:"duration,omitempty"`
}

// BackupAlarm is a problem of a schedule that needs an administrator.
type BackupAlarm struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

// Alarmf adds an alarm.
func (h *BackupHealth) Alarmf(reason, format string, args ...any) {
	h.Alarms = append(h.Alarms, BackupAlarm{Reason: reason, Message: fmt.Sprintf(format, args...)})
}

// CheckOverdue adds an alarm if there has been no success for two intervals. A schedule that has just started, as after a
// night without power, first gets the time to catch up.
func (h *BackupHealth) CheckOverdue(interval time.Duration, started, now time.Time) {
	const slack, maxCatchUp = time.Minute, 10 * time.Minute
	limit := 2*interval + slack
	last := h.LastSuccess
	if last.IsZero() {
		last = started
	}
	if now.Sub(last) > limit && now.Sub(started) > min(limit, maxCatchUp) {
		h.Alarmf(BackupOverdue, "overdue: one is expected every %v", interval)
	}
}
