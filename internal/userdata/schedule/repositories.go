package schedule

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/userdata/repository/restic"
)

// knownRepository is what the servers know of one that their schedule writes. No other cluster or incarnation writes it.
type knownRepository struct {
	Name     string `json:"name"`
	password string // "" if it is not sealed for this server
	// Sealed is the password, encrypted for the servers whose keys have the digest SealedFor.
	Sealed    []byte `json:"sealed"`
	SealedFor string `json:"sealedFor"`
	// Readers is a digest of who may know the password. If that changes, the schedule begins a new repository.
	Readers   string      `json:"readers"`
	Condemned []restic.ID `json:"condemned,omitempty"` // see restic.Guard
	// PasswordSum is a digest of the file with the password, which no server can decrypt: from its upload, or else its first reading.
	PasswordSum string `json:"passwordSum,omitempty"`
	// Examined is the fingerprint with which the ledger's entries were last verified.
	Examined string `json:"examined,omitempty"`
	// Backups are those that rely on it. It is all that a leader of an earlier release records of that.
	Backups []backupKey `json:"backups,omitempty"`
}

// backupKey identifies a backup of a schedule. The sequence number of a failed one is used again.
type backupKey [2]int64

func keyOf(o Object) backupKey { return backupKey{o.Sequence, o.Created.Unix()} }

// repositories are those of a schedule. Their key in etcd is rewritten with each change of the schedule's other keys, so
// its revision tells a round whether it is still the latest.
type repositories struct {
	Schedule
	all      []*knownRepository // the last receives the backups
	revision int64
	keyErr   error // why this server can read no password
}

var errReplaced = errors.New("another server has taken over the backups")

// repositoryPrefix begins the names of a cluster's repositories.
func repositoryPrefix(cluster string) string { return "restic_" + cluster + "_" }

// ownPrefix begins the names of this incarnation's repositories.
func (s Schedule) ownPrefix() string {
	return fmt.Sprintf("%s%d_", repositoryPrefix(s.Origin.Cluster), s.Origin.Incarnation)
}

// repositoriesKeys begins the keys of the repositories of all schedules that the cluster has had.
const repositoriesKeys = recordKey + "/repositories/"

func (s Schedule) repositoriesKey() string { return repositoriesKeys + s.identity() }

// identity tells this schedule from the others that the cluster has had.
func (s Schedule) identity() string { return digest(fmt.Sprintln(s.Settings.To.String(), s.Origin)) }

func (s Schedule) loadRepositories(ctx context.Context) (*repositories, error) {
	response, err := s.Etcd.Get(ctx, s.repositoriesKey())
	if err != nil {
		return nil, err
	}
	r := &repositories{Schedule: s}
	if len(response.Kvs) > 0 {
		r.revision = response.Kvs[0].ModRevision
		if json.Unmarshal(response.Kvs[0].Value, &r.all) != nil { // a corrupt list must not stop the backups
			r.all = nil
		}
	}
	r.keyErr = s.unseal(r.all) // it must not prevent a backup of the state
	return r, nil
}

// commit stores the repositories together with other changes, unless another round has done so.
func (r *repositories) commit(ctx context.Context, changes ...clientv3.Op) error {
	key := r.repositoriesKey()
	isLatest := clientv3.Compare(clientv3.ModRevision(key), "=", r.revision)
	response, err := r.Etcd.Txn(ctx).If(isLatest).Then(append(changes, clientv3.OpPut(key, encode(r.all)))...).Commit()
	switch {
	case err != nil:
		return err
	case !response.Succeeded:
		return errReplaced
	}
	r.revision = response.Header.Revision
	return nil
}

func (r *repositories) last() *knownRepository { return r.all[len(r.all)-1] }

// known returns the named repository, or nil.
func (r *repositories) known(name string) *knownRepository {
	if i := slices.IndexFunc(r.all, func(each *knownRepository) bool { return each.Name == name }); i >= 0 {
		return r.all[i]
	}
	return nil
}

// loadAllRepositories returns those of all schedules that the cluster has had.
func (s Schedule) loadAllRepositories(ctx context.Context) (all []*knownRepository, _ error) {
	response, err := s.Etcd.Get(ctx, repositoriesKeys, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	for _, kv := range response.Kvs {
		var some []*knownRepository
		if json.Unmarshal(kv.Value, &some) == nil && s.unseal(some) == nil {
			all = append(all, some...)
		}
	}
	return all, nil
}

// open returns the round's handle of a repository, whose index may not be loaded yet.
func (r *round) open(of *knownRepository) *restic.Repository {
	if r.opened[of.Name] == nil {
		r.opened[of.Name] = restic.Open(r.store.Repository(of.Name), of.password)
	}
	return r.opened[of.Name]
}

func (r *round) guard(ctx context.Context, of *knownRepository) restic.Guard {
	return func(condemned []restic.ID) error {
		of.Condemned = slices.Clone(condemned)
		return r.commit(ctx)
	}
}

// repair replaces the corrupt packs of a repository by their intact blobs.
func (r *round) repair(ctx context.Context, of *knownRepository) error {
	damaged, err := r.open(of).Repair(ctx, r.corruptPacks(of.Name), r.guard(ctx, of))
	r.record.Damage.note(damaged, r.Now())
	if err != nil {
		return err
	}
	isRepaired := func(name string) bool { return strings.HasPrefix(name, of.Name+"/") && r.survey.has(name) }
	r.record.Storage.Corrupt = slices.DeleteFunc(r.record.Storage.Corrupt, isRepaired)
	return nil
}

func snapshotOf(o Object, tree restic.ID) restic.Snapshot {
	return restic.Snapshot{Time: o.Created, Tree: tree, Paths: []string{"/"}, Hostname: "proa", Tags: []string{o.Name()}}
}

// passwordName is the file from which users get the password for restic. A restore by proa finds it in the backup.
const passwordName = "password"

// storePassword writes that file, unless it is intact.
func (r *round) storePassword(ctx context.Context, own *knownRepository) error {
	recipients, err := ParseRecipients(r.Settings.Recipients)
	if err != nil {
		return err
	}
	name, files := passwordName, r.store.Repository(own.Name)
	if len(recipients) > 0 {
		name += ageSuffix
	}
	switch stored, err := files.Get(ctx, name, 0, 0); {
	case err == nil:
		own.PasswordSum = cmp.Or(own.PasswordSum, digest(string(stored)))
		if own.PasswordSum == digest(string(stored)) {
			return nil
		}
	case !isAbsent(err):
		return err
	}

	content, err := own.encryptPassword(recipients)
	if err != nil {
		return err
	}
	own.PasswordSum = digest(string(content))
	return files.Put(ctx, name, content)
}

// empty deletes the files in a directory of a repository.
func (r *round) empty(ctx context.Context, of *knownRepository, dir string) error {
	files := r.store.Repository(of.Name)
	names, err := files.List(ctx, dir)
	for name := range names {
		err = errors.Join(err, files.Remove(ctx, dir+"/"+name))
	}
	return err
}
