package schedule

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/blocking"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/sys/wallclock"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/repository"
)

const (
	recordKey = "proa.dev/backup"
	// statusTimeout bounds the read of the record for a status.
	statusTimeout = 2 * time.Second
	// pollInterval is how soon the schedule notices retired keys.
	pollInterval = 5 * time.Second
	// watchInterval is how soon it notices a new server, a takeover, or the backups of a rehearsal.
	watchInterval = time.Minute
	// stopTimeout allows for discarding an upload and removing a lock.
	stopTimeout = 7 * time.Second
	// maxError limits an error in the record, in bytes.
	maxError = 1000
)

// ErrIncomplete means that a backup would lack a consistent copy of some volumes.
var ErrIncomplete = errors.New("some volumes cannot be included")

// Schedule uploads backups regularly, and deletes the expired ones.
type Schedule struct {
	Settings settings.Backup // with S3Config set
	Origin   Origin
	Node     string
	Started  time.Time // when this server started
	Etcd     clientv3.KV
	Open     func() (*Store, error)
	Local    Local
	// Key returns this server's key; see ServerKey.
	Key func() (*age.HybridIdentity, error)
	// EarlierKeys, if set, returns the keys that Key has replaced.
	EarlierKeys func() []age.Identity
	// Predecessors are the incarnations that this one has replaced on this host.
	Predecessors []int64
	// Ready is false while the server is starting, and while the servers change their settings.
	Ready func() bool
	// Write writes a backup, and returns its records of the volumes. For AllVolumes, it returns ErrIncomplete if one is
	// missing or inconsistent, where possible before it writes anything. It stores the volumes in the repository that
	// open returns, unless either is nil.
	Write func(_ context.Context, _ io.Writer, _ Contents, open func() (*repository.Increment, error)) ([]archive.Record, error)
	// Stored, if set, receives the start time and the records of each backup that is complete in its storage. It
	// returns the names of the user's files and images that backups lack.
	Stored func(context.Context, time.Time, []archive.Record) string
	// Retirements returns how often the cluster has retired its keys.
	Retirements func() int
	Now         func() time.Time
	Log         *slog.Logger
}

// Run follows the schedule until ctx is cancelled. Only one server may run it at a time, so that one clock decides.
// It does not wait for a directory whose file server hangs. What the attempt does later is rejected (see repositories).
func (s Schedule) Run(ctx context.Context) {
	var repeating sync.WaitGroup
	repeating.Go(func() { s.repeat(ctx) })
	<-ctx.Done()
	if !blocking.Wait(stopTimeout, repeating.Wait) {
		s.Log.Warn("Not waiting for an off-site backup whose storage does not respond")
	}
}

func (s Schedule) repeat(ctx context.Context) {
	var watched time.Time
	wallclock.System.Repeat(ctx, func() time.Duration {
		if !s.Ready() {
			return time.Second
		}
		delay, err := s.step(ctx)
		if err != nil && ctx.Err() == nil {
			s.Log.Warn("Failed to update the record of off-site backups", "err", err)
			return firstRetry
		}
		if delay > 0 && remaining(watched, watchInterval, s.Now()) == 0 {
			watched = s.Now()
			_ = errors.Join(s.sharePasswords(ctx), s.watch(ctx)) // the next backup reports what fails
		}
		return min(delay, pollInterval)
	})
}

// watch records whether a restore would take the last backup.
func (s Schedule) watch(ctx context.Context) error {
	if len(s.Settings.Recipients) == 0 {
		return nil
	}
	store, err := s.Open()
	if err != nil {
		return err
	}
	defer store.Close()
	listCtx, cancel := context.WithTimeout(ctx, firstRetry)
	defer cancel()
	contest, err := s.contest(listCtx, store)
	if err != nil {
		return err
	}

	r, err := s.loadAll(ctx)
	if err != nil || r.Contest == contest {
		return err
	}
	r.Contest = contest
	return s.save(ctx, r)
}

// step uploads a backup if one is due, and returns the delay until the next one.
func (s Schedule) step(ctx context.Context) (time.Duration, error) {
	r, err := s.loadAll(ctx)
	if err != nil {
		return 0, err
	}
	retirements := s.Retirements()
	r = r.withKeys(retirements)

	switch delay := r.delay(s.Settings, s.Now()); {
	case r.Running.Node != "":
		r = r.fail("the upload was interrupted", s.Now())
	case delay > 0:
		return delay, nil
	default:
		r.Running = attempt{Node: s.Node, Time: s.Now(), Options: optionsOf(s.Settings), Retirements: retirements}
		if err := s.save(ctx, r); err != nil {
			return 0, err
		}
		if err := s.attempt(ctx, &r); err != nil && ctx.Err() == nil {
			s.Log.Warn("Failed to upload a backup", "err", err)
			r = r.fail(oneLine(err), s.Now())
		}
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	return r.delay(s.Settings, s.Now()), s.save(ctx, r)
}

// oneLine returns the text of err for the record, or "" for nil.
func oneLine(err error) string {
	if err == nil {
		return ""
	}
	return printable.Truncate(strings.Join(strings.Fields(err.Error()), " "), maxError)
}

// load returns the record, or a new one if etcd has none for this schedule.
func (s Schedule) load(ctx context.Context, options ...clientv3.OpOption) (record, error) {
	own := record{To: s.Settings.To.String(), Origin: s.Origin}
	response, err := s.Etcd.Get(ctx, recordKey, options...)
	if err != nil || len(response.Kvs) == 0 {
		return own, err
	}

	var stored record
	if json.Unmarshal(response.Kvs[0].Value, &stored) != nil || stored.To != own.To || stored.Origin != own.Origin {
		return own, nil
	}
	return stored, nil
}

// loadAll is load with the inventory.
func (s Schedule) loadAll(ctx context.Context) (record, error) {
	r, err := s.load(ctx)
	if err == nil {
		r.Copies, err = s.loadCopies(ctx)
	}
	return r, err
}

// copiesKey is where the inventory is stored. It must outlive the record, which is replaced while --backup-to names
// another place, and rewritten by a leader that runs an earlier release.
func (s Schedule) copiesKey() string {
	return recordKey + "/copies/" + digest(fmt.Sprintln(s.Settings.To.String(), s.Origin))
}

func (s Schedule) loadCopies(ctx context.Context) (copies inventory, err error) {
	response, err := s.Etcd.Get(ctx, s.copiesKey())
	if err == nil && len(response.Kvs) > 0 {
		_ = json.Unmarshal(response.Kvs[0].Value, &copies) // a corrupt one must not stop the backups
	}
	return copies, err
}

func (s Schedule) save(ctx context.Context, r record) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	copies, err := json.Marshal(r.Copies)
	if err != nil {
		return err
	}
	_, err = s.Etcd.Txn(ctx).Then(clientv3.OpPut(recordKey, string(data)), clientv3.OpPut(s.copiesKey(), string(copies))).Commit()
	return err
}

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
	if _, err := LoadConfig(s.Settings.S3Config); err != nil && s.Settings.To.Dir == "" && r.Failed.Error != oneLine(err) {
		health.Alarmf(control.BackupMisconfigured, "this server cannot upload when it leads: %v", err)
	}

	for _, alarm := range health.Alarms {
		st.Problems = append(st.Problems, alarm.Message)
	}
	return st, health
}
