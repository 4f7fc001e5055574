package schedule

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// round is one turn of the reconciler, with its copy of what the schedule has in etcd.
type round struct {
	*repositories
	record record
	ledger ledger
	saved  map[string]string // the result of values when the round was loaded or saved

	store  *Store // nil until it is opened
	survey survey
	opened map[string]*restic.Repository // by name
}

// reconcile backs up and deletes as the storage requires. It fails only if it cannot use etcd.
func (r *round) reconcile(ctx context.Context) error {
	defer func() {
		if r.store != nil {
			r.store.Close()
		}
	}()

	p := r.observe(ctx, false)
	if p.backUp && p.obstacle != nil {
		return r.try(ctx, func(context.Context) error { return p.obstacle })
	}
	if p.backUp {
		before := r.record.Good.Name
		if err := r.try(ctx, r.attempt); err != nil {
			return err
		}
		p = r.observe(ctx, r.record.Good.Name != before)
	}

	if p.sweep {
		if err := r.save(ctx); err != nil {
			return err
		}
		r.sweep(ctx, p)
		r.observe(ctx, false)
		r.forgetCondemned()
	}
	return nil
}

// forgetCondemned empties the guards once a sweep has deleted their packs and no listing shows them. If users then roll the
// storage back, the backups of that time need those packs again.
func (r *round) forgetCondemned() {
	if r.record.Storage.SweepDue || r.record.Storage.Unknown != "" {
		return
	}
	for name := range r.opened {
		if each := r.known(name); each != nil {
			packs := r.survey.repositories[name].sizes("data/")
			each.Condemned = slices.DeleteFunc(each.Condemned, func(id restic.ID) bool { return packs[id.String()] == 0 })
		}
	}
}

// try records an attempt before and after it runs. The attempt ends record.Running, unless it returns an error.
func (r *round) try(ctx context.Context, run func(context.Context) error) error {
	r.record.Running = attempt{Node: r.Node, Time: r.Now(), Options: optionsOf(r.Settings), Retirements: r.Retirements()}
	if err := r.save(ctx); err != nil {
		return err
	}
	if err := run(ctx); err != nil && ctx.Err() == nil {
		r.Log.Warn("Failed to upload a backup", "err", err)
		r.record = r.record.fail(oneLine(err), r.store != nil && r.store.isFull.Load(), r.Now())
	}
	return r.save(ctx)
}

// copiesKey is where the inventory is stored. Like the ledger, it must outlive the record, which is replaced while
// --backup-to names another place, and rewritten by a leader that runs an earlier release.
func (s Schedule) copiesKey() string {
	return recordKey + "/copies/" + s.identity()
}

// ledgerKeys begins a key for each backup. It lacks the incarnation, so that a restored cluster knows the earlier backups.
func (s Schedule) ledgerKeys() string {
	return recordKey + "/ledger/" + digest(s.Settings.To.String()+"\n"+s.Origin.Cluster) + "/"
}

func (s Schedule) beginRound(ctx context.Context) (r *round, err error) {
	r = &round{ledger: ledger{}, opened: map[string]*restic.Repository{}}
	if r.repositories, err = s.loadRepositories(ctx); err != nil { // first, because its revision guards the rest
		return nil, err
	}
	if r.record, err = s.load(ctx); err != nil {
		return nil, err
	}
	if err := s.loadValue(ctx, s.copiesKey(), &r.record.Copies); err != nil {
		return nil, err
	}

	response, err := s.Etcd.Get(ctx, s.ledgerKeys(), clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	for _, kv := range response.Kvs {
		var e ledgerEntry
		o, isName := parseName(strings.TrimPrefix(string(kv.Key), s.ledgerKeys()))
		if isName && json.Unmarshal(kv.Value, &e) == nil {
			e.backup = o
			r.ledger[o.Name()] = e
		}
	}
	r.saved = r.values()
	return r, nil
}

// loadValue ignores a value that is missing or corrupt, which must not stop the backups.
func (s Schedule) loadValue(ctx context.Context, key string, into any, options ...clientv3.OpOption) error {
	response, err := s.Etcd.Get(ctx, key, options...)
	if err == nil && len(response.Kvs) > 0 {
		_ = json.Unmarshal(response.Kvs[0].Value, into)
	}
	return err
}

// load returns the record without its inventory, or a new one if etcd has none for this schedule.
func (s Schedule) load(ctx context.Context, options ...clientv3.OpOption) (record, error) {
	var stored record
	err := s.loadValue(ctx, recordKey, &stored, options...)
	if stored.To != s.Settings.To.String() || stored.Origin != s.Origin {
		stored = record{To: s.Settings.To.String(), Origin: s.Origin}
	}
	return stored, err
}

func encode(value any) string {
	data, _ := json.Marshal(value) // the types of this package have no values that JSON lacks
	return string(data)
}

// values returns what etcd must have, by key.
func (r *round) values() map[string]string {
	values := map[string]string{recordKey: encode(r.record), r.copiesKey(): encode(r.record.Copies), r.repositoriesKey(): encode(r.all)}
	prefix := r.ledgerKeys()
	for name, e := range r.ledger {
		values[prefix+name] = encode(e)
	}
	return values
}

// maxOperations is below etcd's limit for a transaction.
const maxOperations = 100

// save stores what has changed. It returns errReplaced if another round has stored anything since this one began.
func (r *round) save(ctx context.Context) error {
	values := r.values()
	var changes []clientv3.Op
	for key := range r.saved {
		if values[key] == "" {
			changes = append(changes, clientv3.OpDelete(key))
		}
	}
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(values))) { // the record relies on the others, and comes last
		if values[key] != r.saved[key] && key != r.repositoriesKey() {
			changes = append(changes, clientv3.OpPut(key, values[key]))
		}
	}

	err := ctx.Err()
	if err == nil && len(changes) == 0 && !maps.Equal(values, r.saved) {
		err = r.commit(ctx)
	}
	for batch := range slices.Chunk(changes, maxOperations) {
		if err == nil {
			err = r.commit(ctx, batch...)
		}
	}
	if err == nil {
		r.saved = values
	}
	return err
}

// reportStall raises an alarm while the round is blocked in a system call. The next observation ends it.
func (s Schedule) reportStall(ctx context.Context) {
	repos, err := s.loadRepositories(ctx)
	if err != nil {
		return
	}
	r, err := s.load(ctx)
	if err != nil {
		return
	}
	r.Storage.Unknown = cmp.Or(r.Storage.Unknown, s.Settings.To.String()+" does not respond")

	// It leaves the revision as it is, so that the round can continue.
	isUnchanged := clientv3.Compare(clientv3.ModRevision(s.repositoriesKey()), "=", repos.revision)
	_, _ = s.Etcd.Txn(ctx).If(isUnchanged).Then(clientv3.OpPut(recordKey, encode(r))).Commit()
}
