package schedule

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/blocking"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/sys/wallclock"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/repository"
)

const (
	recordKey = "proa.dev/backup"
	// pollInterval is how soon the schedule notices retired keys.
	pollInterval = 5 * time.Second
	// stopTimeout allows for discarding an upload and removing a lock.
	stopTimeout = 7 * time.Second
	// maxError limits an error in the record, in bytes.
	maxError = 1000
)

// ErrIncomplete means that a backup would lack a consistent copy of some volumes.
var ErrIncomplete = errors.New("some volumes cannot be included")

// Schedule keeps a recent, intact backup in its storage, and deletes the expired ones.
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
	// LiveServers, if set, returns how many servers are running, including this one.
	LiveServers func() int
	// EarlierKeys, if set, returns the keys that Key has replaced.
	EarlierKeys func() []age.Identity
	// Predecessors are the incarnations that this one has replaced on this host.
	Predecessors []int64
	// IsClone, if set, reports whether this server's state was copied from another host's, until AdoptClone is called.
	IsClone    func() bool
	AdoptClone func() error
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
	var checked time.Time // on the monotonic clock
	wallclock.System.Repeat(ctx, func() time.Duration {
		if !s.Ready() {
			return time.Second
		}
		r, err := s.load(ctx)
		delay := r.withKeys(s.Retirements()).delay(s.Settings, s.Now())
		isDue := delay == 0 || r.Running.Node != "" || time.Since(checked) >= r.Storage.checkInterval()
		if err == nil && isDue {
			_ = s.sharePasswords(ctx) // the next backup reports what fails
			delay, err = s.step(ctx)
			checked = time.Now()
		}

		if err != nil && ctx.Err() == nil {
			s.Log.Warn("Failed to update the record of off-site backups", "err", err)
			return firstRetry
		}
		return min(delay, pollInterval)
	})
}

// step takes a round, and returns the delay until the next backup.
func (s Schedule) step(ctx context.Context) (time.Duration, error) {
	r, err := s.beginRound(ctx)
	if err != nil {
		return 0, err
	}
	r.record = r.record.withKeys(s.Retirements())
	if r.record.Running.Node != "" {
		r.record = r.record.fail("the upload was interrupted", false, s.Now())
		r.record.Storage.Newest = 0 // its files are new, but need no reading
	}

	if len(s.Settings.Recipients) > 0 {
		err = r.reconcile(ctx)
	} else if r.record.delay(s.Settings, s.Now()) == 0 {
		err = r.try(ctx, func(ctx context.Context) error { return s.attemptLocally(ctx, &r.record) })
	}
	if err != nil {
		return 0, err
	}
	return r.record.delay(s.Settings, s.Now()), r.save(ctx)
}

// oneLine returns the text of err for the record, or "" for nil.
func oneLine(err error) string {
	if err == nil {
		return ""
	}
	return printable.Truncate(strings.Join(strings.Fields(err.Error()), " "), maxError)
}
