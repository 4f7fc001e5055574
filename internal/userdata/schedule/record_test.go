package schedule

import (
	"strings"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/userdata/archive"
)

var daily = settings.Backup{To: settings.Bucket{Name: "bucket"}, Interval: 24 * time.Hour, Recipients: clearText}

// recordAt returns a record with a success at noon, and then failures an hour later.
func recordAt(failures int) record {
	r := record{Good: attempt{Node: "a", Time: noon, Options: optionsOf(daily), Name: objects("1v")[0].Name()}}
	for range failures {
		r.Running = attempt{Node: "b", Options: optionsOf(daily)}
		r = r.fail("access denied", false, noon.Add(time.Hour))
	}
	return r
}

func TestWhenABackupIsDue(t *testing.T) {
	encrypted := daily
	encrypted.Recipients = []string{"age1key"}
	for name, c := range map[string]struct {
		record      record
		settings    settings.Backup
		after, want time.Duration
	}{
		"first":             {record{}, daily, 0, 0},
		"waiting":           {recordAt(0), daily, time.Hour, 23 * time.Hour},
		"due":               {recordAt(0), daily, 24 * time.Hour, 0},
		"clock set back":    {recordAt(0), daily, -time.Hour, 0},
		"encryption is new": {recordAt(0), encrypted, time.Hour, 0},
		"failed":            {recordAt(1), daily, time.Hour, firstRetry},
		"failed again":      {recordAt(3), daily, time.Hour, 4 * firstRetry},
		"keeps failing":     {recordAt(500), daily, time.Hour, maxRetry},
	} {
		if got := c.record.delay(c.settings, noon.Add(c.after)); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestAlarms(t *testing.T) {
	const day = 24 * time.Hour
	hanging := record{Running: attempt{Node: "a", Time: noon}}
	for name, c := range map[string]struct {
		record        record
		after, uptime time.Duration
		want          string
	}{
		"good":                   {recordAt(0), time.Hour, day, ""},
		"failed":                 {recordAt(2), 2 * time.Hour, day, "BackupFailed"},
		"overdue":                {recordAt(0), 3 * day, day, "BackupOverdue"},
		"failed for long":        {recordAt(2), 3 * day, day, "BackupFailed BackupOverdue"},
		"the host has been off":  {recordAt(0), 3 * day, time.Minute, ""},
		"about to begin":         {record{}, 0, time.Minute, ""},
		"never attempted":        {record{}, 0, time.Hour, "BackupOverdue"},
		"the first is under way": {hanging, time.Hour, time.Hour, ""},
		"the first hangs":        {hanging, 3 * day, 3 * day, "BackupOverdue"},
	} {
		now := noon.Add(c.after)
		health := c.record.health(daily, now.Add(-c.uptime), now)
		var reasons []string
		for _, alarm := range health.Alarms {
			reasons = append(reasons, alarm.Reason)
		}
		if strings.Join(reasons, " ") != c.want || !health.LastSuccess.Equal(c.record.Good.Time) {
			t.Errorf("%s: got %+v, want %q", name, health, c.want)
		}
	}
}

func TestStatusHasTheLastGoodBackupAfterAFailure(t *testing.T) {
	if st := recordAt(2).status(daily); !st.Time.Equal(noon) || !st.Volumes {
		t.Errorf("got %+v, want the backup with volumes of %v", st, noon)
	}
}

func TestABackupWithoutAnUnsupportedVolumeIsNotReportedAsComplete(t *testing.T) {
	r := recordAt(0)
	r.Lacking = r.Copies.describe([]archive.Record{{Volume: "disk", State: archive.Missing, Unsupported: true}})
	if st := r.status(daily); st.Volumes || !st.Partial {
		t.Errorf("got %+v, want a backup with some volumes", st)
	}
}
