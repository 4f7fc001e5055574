package schedule

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/proa-project/proa/internal/sys/memory"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// attempt stores one backup. It ends the running attempt of the record, unless it returns an error.
func (r *round) attempt(ctx context.Context) error {
	defer memory.Conserve()()
	running := r.record.Running
	_ = r.store.abortUnfinished(ctx, r.object(running, StateOnly)) // the sweep tries again, and reports a failure

	if inherits(r.survey.backups, r.survey.takeovers, r.Origin, r.Predecessors) {
		if err := r.store.TakeOver(ctx, r.Origin); err != nil { // the backup is then provisional, and the next one tries again
			r.Log.Warn("Failed to take over the backups", "err", err)
		}
	}

	// The name says whether volumes are missing, and an upload cannot be renamed.
	result, err := r.upload(ctx, r.record.contents(r.Settings))
	awaitsVolumes := errors.Is(err, ErrIncomplete) && !result.began
	if errors.Is(err, ErrIncomplete) {
		if r.record.Failures == 0 && r.record.due(r.Settings, running.Time) > 0 { // this attempt has only looked for the missing volumes
			r.record = r.record.postpone(awaitsVolumes, r.Now())
			return nil
		}
		result, err = r.upload(ctx, SomeVolumes)
	}
	if err != nil {
		return err
	}

	r.Log.Info("Uploaded a backup", "name", result.Name())
	r.stored(ctx, &r.record.Running, result.records)
	r.record = r.record.succeed(r.Settings, result.Object, result.records)
	good := &r.record.Good
	good.Duration = r.Now().Sub(good.Time)
	good.Uploaded = result.Size
	good.Whole = oneLine(result.forbidden)
	if result.increment != nil {
		good.Size += result.increment.Size
		good.Uploaded += result.increment.Repository.Uploaded()
		good.Repository = result.increment.Location.Name
	}
	if awaitsVolumes {
		r.record = r.record.postpone(true, r.Now())
	}
	return nil
}

func (s Schedule) object(a attempt, contents Contents) Object {
	return Object{Origin: s.Origin, Created: a.Time, Scheduled: true, Contents: contents}
}

type uploaded struct {
	Object
	records   []archive.Record
	increment *repository.Increment // nil if it has used no repository
	unlock    func()                // of that
	forbidden error                 // why the credentials cannot use one
	began     bool                  // Write has produced data, even if it has then failed
}

func (r *round) upload(ctx context.Context, contents Contents) (u uploaded, err error) {
	u.unlock = func() {}
	defer func() { u.unlock() }()

	// The storage may have lost the backups that have had the next numbers.
	o := r.object(r.record.Running, contents)
	o.Sequence = r.record.Storage.Sequence + 1

	hash := sha256.New()
	var e ledgerEntry
	u.Object, err = r.store.upload(ctx, o, r.Settings.Recipients, hash, func(w io.Writer, o Object) (err error) {
		u.records, err = r.Write(ctx, noticingWriter{w, &u.began}, contents, func() (*repository.Increment, error) {
			err := r.beginIncrement(ctx, o, &u)
			return u.increment, err
		})
		if err != nil {
			return err
		}

		e.backup, _ = parseName(o.Name())
		e.Retirements = r.record.Running.Retirements
		if u.increment != nil {
			e.Repository = u.increment.Location.Name
			e.Tree = u.increment.Pending.Tree
		}
		r.ledger[o.Name()] = e
		r.record.Storage.Sequence = o.Sequence
		return r.save(ctx) // a former leader must not complete a backup whose data the next may have deleted
	})
	if err != nil {
		clear(r.opened) // the index may have blobs that are in no pack
		return u, err
	}

	e.Size = u.Size
	e.Sum = hash.Sum(nil)
	e.Mount = r.survey.mount
	r.ledger[u.Name()] = e
	return u, nil
}

type noticingWriter struct {
	io.Writer
	used *bool
}

func (w noticingWriter) Write(p []byte) (int, error) {
	*w.used = true
	return w.Writer.Write(p)
}

// beginIncrement opens the repository for the volumes of a backup. It opens none if the credentials may not read, so that
// the backup has the volumes itself.
func (r *round) beginIncrement(ctx context.Context, o Object, u *uploaded) error {
	if r.keyErr != nil {
		return r.keyErr
	}
	readers := digest(fmt.Sprint(r.Settings.Recipients, r.record.Running.Retirements))
	if len(r.all) == 0 || r.last().Readers != readers || !r.last().isReadable() {
		name := r.ownPrefix() + strings.ToLower(rand.Text()[:8])
		r.all = append(r.all, &knownRepository{Name: name, password: restic.NewPassword(), Readers: readers})
	}
	if _, err := r.seal(ctx); err != nil {
		return err
	}
	if err := r.commit(ctx); err != nil {
		return err
	}

	own := r.last()
	clear(r.opened) // one index is in memory at a time
	opened := r.open(own)
	if err := opened.Init(ctx); errors.Is(err, fs.ErrPermission) && r.store.place.Dir == "" {
		u.forbidden = err
		return nil
	} else if err != nil {
		return err
	}
	unlock, err := opened.Lock(ctx, restic.BackingUp)
	if err == nil {
		u.unlock = unlock
		err = r.prepare(ctx, own)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r.store.URL(own.Name), err)
	}

	own.Backups = append(own.Backups, keyOf(o))
	u.increment = &repository.Increment{
		Repository: opened, Location: archive.Location{Name: own.Name, Password: own.password},
		Pending: snapshotOf(o, restic.ID{}), Confirm: func() error { return r.commit(ctx) },
	}
	for _, e := range r.ledger.in(r.Origin, own.Name) {
		if !e.Foreign {
			u.increment.Earlier = append(u.increment.Earlier, snapshotOf(e.backup, e.Tree))
		}
	}
	return nil
}

// prepare loads the index of the repository that receives a backup, without the blobs that are known to be corrupt.
func (r *round) prepare(ctx context.Context, own *knownRepository) error {
	if err := r.storePassword(ctx, own); err != nil {
		return err
	}
	opened := r.open(own)
	if err := opened.LoadIndex(ctx, own.Condemned); err != nil {
		return err
	}

	if r.record.Contest != disputed {
		if err := r.empty(ctx, own, tmpDir); err != nil {
			return err
		}
		if err := r.repair(ctx, own); err == nil {
			return nil
		} else if err := opened.LoadIndex(ctx, own.Condemned); err != nil { // the sweep reports why the repair has failed
			return err
		}
	}
	opened.Exclude(ctx, r.corruptPacks(own.Name))
	return nil
}
