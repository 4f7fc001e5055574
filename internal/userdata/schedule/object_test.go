package schedule

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/proa-project/proa/internal/config/settings"
)

var noon = time.Date(2030, 1, 2, 12, 0, 0, 0, time.UTC)

// objects parses words such as "3v", which are in the order of List: a sequence number, then v for volumes, m for manual,
// p for some volumes, e for encrypted, r for a restored cluster and x for another cluster. The clock runs backwards.
func objects(text string) (all []Object) {
	for word := range strings.FieldsSeq(text) {
		sequence, _ := strconv.ParseInt(strings.TrimRight(word, "vpmrxe"), 10, 64)
		o := Object{Origin: OriginOf("own", 0), Sequence: sequence, Scheduled: !strings.Contains(word, "m"), Contents: StateOnly}
		o.Created, o.Incarnation = noon.Add(-time.Duration(sequence)*time.Hour), int64(strings.Count(word, "r"))
		if strings.Contains(word, "v") {
			o.Contents = AllVolumes
		}
		if strings.Contains(word, "p") {
			o.Contents = SomeVolumes
		}
		o.Encrypted = strings.Contains(word, "e")
		if strings.Contains(word, "x") {
			o.Origin = OriginOf("other", 0)
		}
		all = append(all, o)
	}
	slices.SortFunc(all, lastFirst)
	return all
}

func TestOnlyOurNamesAreParsed(t *testing.T) {
	o := Object{Origin: OriginOf("own", 17), Sequence: 1234567, Created: noon, Scheduled: true, Contents: AllVolumes, Encrypted: true}
	name := o.Name()
	if got, ok := parseName(name); !ok || got != o {
		t.Errorf("%s gives %+v", name, got)
	}
	for old, replacement := range map[string]string{
		".age": ".age.copy", ".tar.zst": "", "proa_": "prod_", "1234567": "99999999999999999", "_17_": "_017_", "scheduled": "keep",
		"volumes": "mine", "2030-01": "2030-13", o.Cluster: "a b",
	} {
		if _, ok := parseName(strings.Replace(name, old, replacement, 1)); ok {
			t.Errorf("%s is accepted with %q for %q", name, replacement, old)
		}
	}
}

func TestRetention(t *testing.T) {
	for _, c := range []struct {
		bucket, fresh string
		keep          int
		want          string
	}{
		{"1 2 3 4", "4", 2, "1 2"},
		{"1", "1", 1, ""},
		{"1m 2x 3r 4 5", "5", 1, "4"},
		{"1 2 3r 4r", "4r", 1, "3r"},
		{"1v 2v 3 4", "4", 1, "1v 3"},
		{"1v 2 3v", "3v", 1, "1v 2"},
		{"1 2 3 4", "2", 1, "1"}, // a former leader has completed its upload late
	} {
		if got := expired(objects(c.bucket), objects(c.fresh)[0], settings.Keep{Last: c.keep}); !slices.Equal(got, objects(c.want)) {
			t.Errorf("%+v: deletes %v", c, got)
		}
	}
}

func TestRetentionKeepsTheLastBackupsWhateverTheClock(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		keep := rapid.IntRange(1, 4).Draw(t, "keep")
		var bucket, written []Object
		for _, hours := range rapid.SliceOfN(rapid.IntRange(-1e5, 1e5), 1, 12).Draw(t, "clock") {
			fresh := objects("0")[0]
			fresh.Sequence, fresh.Created = nextSequence(bucket, fresh.Cluster), noon.Add(time.Duration(hours)*time.Hour)
			bucket, written = append(bucket, fresh), slices.Insert(written, 0, fresh)
			slices.SortFunc(bucket, lastFirst)
			old := expired(bucket, fresh, settings.Keep{Last: keep})
			bucket = slices.DeleteFunc(bucket, func(o Object) bool { return slices.Contains(old, o) })
		}
		if latest, err := Latest(bucket, nil, ""); !slices.Equal(bucket, written[:min(keep, len(written))]) || latest != written[0] {
			t.Fatalf("the bucket has %v, and the latest is %v, %v", bucket, latest, err)
		}
	})
}

func TestCalendarKeepsTheLastBackupOfEachPeriod(t *testing.T) {
	var bucket []Object
	for hour := range 24 * 70 {
		fresh := objects("0v")[0]
		fresh.Sequence = int64(hour + 1)
		fresh.Created = noon.Add(time.Duration(hour) * time.Hour)
		if fresh.Created.Format(time.DateTime) == "2030-03-12 23:00:00" {
			fresh.Contents = StateOnly
		}
		bucket = slices.Insert(bucket, 0, fresh)
		old := expired(bucket, fresh, settings.Keep{Hourly: 2, Daily: 3, Weekly: 2, Monthly: 3})
		bucket = slices.DeleteFunc(bucket, func(o Object) bool { return slices.Contains(old, o) })
	}

	var got []string
	for _, o := range bucket {
		got = append(got, o.Created.Format("01-02T15"))
	}
	const want = "03-13T11 03-13T10 03-12T23 03-12T22 03-11T23 03-10T23 02-28T23 01-31T23"
	if strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// takeovers parses words such as "3r" as objects does, but with e for a dispute.
func takeovers(text string) (all []Takeover) {
	for _, o := range objects(text) {
		all = append(all, Takeover{Origin: o.Origin, Sequence: o.Sequence, Disputed: o.Encrypted})
	}
	return all
}

func TestOnlyATakeoverEndsProvisionalBackups(t *testing.T) {
	for _, c := range []struct{ bucket, takeovers, confirmed, provisional string }{
		{"1r 2r", "", "2r", ""},
		{"1 2r 3r", "", "1", "3r"},
		{"1 2rm", "", "1", "2rm"},
		{"1 2r 3", "", "3", "2r"},
		{"1r 2 3r", "", "2", "3r"},
		{"1 2r 3r", "3r", "3r", ""},
		{"1 2r", "3r", "2r", ""},
		{"1 2r", "3rx", "1", "2r"},
		{"1 2r 3", "4", "3", ""},        // the original dismisses a rehearsal
		{"1 2r 3", "2r", "2r", "3"},     // the original has come back
		{"1 2r 3rr", "2r", "2r", "3rr"}, // a rehearsal after a recovery
		{"1 2r 3rr", "2r 3rr", "3rr", ""},
		{"1 2r", "3rr", "1", "2r"}, // the successor has written no backup
	} {
		var want error
		confirmed := objects(c.confirmed)[0]
		if c.provisional != "" {
			want = ProvisionalError{confirmed, objects(c.provisional)[0]}
			confirmed = Object{}
		}
		if got, err := Latest(objects(c.bucket), takeovers(c.takeovers), ""); got != confirmed || !errors.Is(err, want) {
			t.Errorf("%+v: got %v and %#v", c, got, err)
		}
	}
}

func TestARestoreAsksAboutTheBackupsOfTwoWriters(t *testing.T) {
	for _, c := range []struct {
		bucket, takeovers string
		asks              bool
	}{
		{"1 2", "3e", false}, // the clone has written nothing yet
		{"1 2 3", "3e", true},
		{"1 2 3", "3e 4", true}, // either may have written the last one
		{"1 2 3 4", "3e 4", false},
		{"1 2 3 4 5", "3e 4 5e", true},
		{"1 2 3 4", "3e 4 4e", true},
		{"1 2 3 4r", "3e 4r", false},
		{"1 2 3", "3ex", false},
	} {
		if _, err := Latest(objects(c.bucket), takeovers(c.takeovers), ""); (err != nil) != c.asks {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestLatestDoesNotGuess(t *testing.T) {
	for _, c := range []struct{ bucket, host, want, problem string }{
		{"1 2 3m", "", "3m", ""},
		{"1 2x", "own", "1", ""},
		{"1 2v", "", "2v", ""},
		{"", "", "", "no backup"},
		{"1x", "own", "", "this host's cluster"},
		{"1 2x", "", "", "several clusters"},
		{"1v 2m", "", "", "lacks volumes"},
		{"1v 2p", "", "", "lacks volumes"},
		{"1p 2", "", "", "lacks volumes"},
		{"1 2p 3p", "", "3p", ""},
	} {
		switch got, err := Latest(objects(c.bucket), nil, c.host); {
		case c.problem == "" && (err != nil || got != objects(c.want)[0]):
			t.Errorf("%+v: %v, %v", c, got, err)
		case c.problem != "" && (err == nil || !strings.Contains(err.Error(), c.problem)):
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}

func TestRestoreDoesNotTurnEncryptionOff(t *testing.T) {
	for bucket, want := range map[string]bool{"1 2e": true, "1e 2mr": true, "": false, "1e 2": false, "1 2me": false, "1ex": false,
		"1e 2er": false, // the user has removed the recipients since the restore
	} {
		if got := lostEncryption(objects(bucket), OriginOf("own", 1)); got != want {
			t.Errorf("%q: got %v, want %v", bucket, got, want)
		}
	}
}
