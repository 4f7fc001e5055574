package cronjob

import (
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// maxShift is more than any clock is put forward or back at once for daylight saving time.
const maxShift = 3 * time.Hour

// fixedTime is a schedule with fixed times of day. It has one start for each of them on
// the day that the clock is put forward or back, too: a time that the clock skips is as
// much later, and of a time that the clock shows twice the first counts. This is what
// cron(8) does. Schedules whose hour or minute starts with "*" follow the time that
// passes instead.
type fixedTime struct {
	clock cron.SpecSchedule // in UTC, which stands for what the clock shows
	zone  *time.Location    // time.Local: that of the time that Next gets
}

// newFixedTime returns the schedule that the parser made of the text, as a fixedTime if it is one.
func newFixedTime(text string, parsed cron.Schedule) cron.Schedule {
	spec, ok := parsed.(*cron.SpecSchedule)
	if !ok || repeatsInTheDay(text) {
		return parsed
	}
	s := fixedTime{clock: *spec, zone: spec.Location}
	s.clock.Location = time.UTC
	return s
}

func repeatsInTheDay(text string) bool {
	fields := strings.Fields(text)
	if len(fields) > 0 && strings.Contains(fields[0], "TZ=") {
		fields = fields[1:]
	}
	if len(fields) < 2 {
		return len(fields) == 1 && fields[0] == "@hourly"
	}
	return strings.ContainsAny(fields[0][:1]+fields[1][:1], "*?")
}

// Next returns the first start after t, or the zero time if there is none in five years.
func (s fixedTime) Next(t time.Time) time.Time {
	zone := s.zone
	if zone == time.Local {
		zone = t.Location()
	}
	_, offset := t.In(zone).Zone()
	for clock := t.UTC().Add(time.Duration(offset)*time.Second - maxShift); ; {
		clock = s.clock.Next(clock)
		if clock.IsZero() {
			return clock
		}
		if start := firstTime(clock, zone); start.After(t) {
			return start.In(t.Location())
		}
	}
}

// firstTime returns when the clock of the zone first shows what clock shows in UTC. If it
// skips that time, it returns when it would show it without being put forward.
func firstTime(clock time.Time, zone *time.Location) time.Time {
	shown := time.Date(clock.Year(), clock.Month(), clock.Day(), clock.Hour(), clock.Minute(), clock.Second(), 0, zone)
	_, offset := shown.Add(-maxShift).Zone()
	first := clock.Add(-time.Duration(offset) * time.Second).In(zone)
	if shows(shown, clock) && !shows(first, clock) {
		return shown
	}
	return first
}

func shows(t, clock time.Time) bool { return t.Hour() == clock.Hour() && t.Minute() == clock.Minute() }
