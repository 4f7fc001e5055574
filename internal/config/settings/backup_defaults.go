package settings

import (
	"cmp"
	"slices"
	"time"
)

// The interval and the retention of a schedule are saved when it is created, rather than implied by the release. So
// neither an upgrade nor a rollback deletes a backup that the schedule would have kept.

const backupToKey, backupIntervalKey, backupKeepKey = "backup-to", "backup-interval", "backup-keep"

// newSchedule has a new schedule's values. At its interval, last=14 keeps nothing else. At a shorter one, it keeps
// a backup from expiring with the next.
var newSchedule = Values{backupIntervalKey: {"1h0m0s"}, backupKeepKey: {"last=14,hourly=24,daily=14"}}

// Complete returns the settings with the values that the releases implied which did not save them.
func (b Backup) Complete() Backup {
	b.Interval = cmp.Or(b.Interval, 12*time.Hour)
	b.Keep = cmp.Or(b.Keep, Keep{Last: 14})
	return b
}

// ScheduleDefaults returns the values to add to a request that creates a schedule, resets one of them, or suspends a
// schedule that has not saved them. before are the cluster's settings, and after those with the request.
func ScheduleDefaults(before, after Values, reset []string) Values {
	had, has := len(before[backupToKey]) > 0, len(after[backupToKey]) > 0
	// A count that a suspended schedule has saved would cover less time at a shorter interval.
	resumes := !had && len(before[backupKeepKey]) > 0 && len(after[backupKeepKey]) > 0

	defaults := newSchedule
	if had && !has || resumes {
		defaults = Settings{Backup: Backup{}.Complete()}.Values()
	}
	return defaults.Only(func(name string) bool {
		isReset := slices.Contains(reset, name)
		return newSchedule.Has(name) && len(after[name]) == 0 && (has && (!had || isReset) || had && !has && !isReset)
	})
}
