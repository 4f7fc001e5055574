package settings

import (
	"strings"
	"testing"
)

func TestParseBucket(t *testing.T) {
	for text, want := range map[string]Bucket{"s3://b": {Name: "b"}, "s3://b/": {Name: "b"}, "S3://b.c/x/y_1/": {Name: "b.c", Path: "x/y_1"}} {
		if got, err := ParseBucket(text); err != nil || got != want {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "b", "s3://", "s3:///x", "s3://b//x", "s3://b/../x", "s3://id:hunter2@b", "s3://b?key=hunter2"} {
		if _, err := ParseBucket(text); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestKeepIsANumberOrACalendar(t *testing.T) {
	for text, want := range map[string]string{
		"14": "14", "last=3": "3", " Daily = 14, hourly=24,2": "last=2,hourly=24,daily=14",
		"yearly=1,monthly=6,weekly=4": "weekly=4,monthly=6,yearly=1",
		"":                            "", "0": "", "daily=0": "", "daily": "", "daily=1,daily=2": "",
		"days=3": "", "3,": "", "daily=-1": "", "10001": "",
	} {
		if got, err := parseKeep(text); (err != nil) != (want == "") || err == nil && got.String() != want {
			t.Errorf("%q: got %v, %v; want %q", text, got, err, want)
		}
	}
}

func TestBackupsGoToABucketOrAnAbsolutePath(t *testing.T) {
	for text, want := range map[string]string{"/mnt/nas//proa/": "/mnt/nas/proa", "S3://b/p": "s3://b/p", "nas/proa": "", "~/proa": ""} {
		if got, err := bucket.parse(text); got.String() != want || (err == nil) != got.IsSet() {
			t.Errorf("%q: got %v, %v; want %q", text, got, err, want)
		}
	}
}

func TestOnlyANewScheduleGetsTheNewDefaults(t *testing.T) {
	on, short := Values{"backup-to": {"/nas"}}, Values{"backup-to": {"/nas"}, "backup-interval": {"12h0m0s"}}
	const calendar = "--backup-keep=last=14,hourly=24,daily=14"
	for name, c := range map[string]struct {
		before, after Values
		reset, want   string
	}{
		"none":            {nil, nil, "", ""},
		"new":             {nil, on, "", "--backup-interval=1h0m0s " + calendar},
		"new with a flag": {nil, short, "", calendar},
		"existing":        {on, on, "all", ""},
		"moved":           {on, Values{"backup-to": {"/other"}}, "", ""},
		"reset":           {on, on, "backup-keep", calendar},
		"suspended":       {on, Values{"backup-to": nil}, "", "--backup-interval=12h0m0s --backup-keep=14"},
		"resumed":         {Values{"backup-keep": {"30"}}, Values{"backup-to": {"/nas"}, "backup-keep": {"30"}}, "", "--backup-interval=12h0m0s"},
	} {
		if got := ScheduleDefaults(c.before, c.after, []string{c.reset}).String(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	if s, err := Resolve(on); err != nil || s.Backup.Complete().Interval.Hours() != 12 || s.Backup.Complete().Keep != (Keep{Last: 14}) {
		t.Errorf("an earlier release's schedule has %+v, %v; want 14 backups, one every 12 hours", s.Backup.Complete(), err)
	}
}
