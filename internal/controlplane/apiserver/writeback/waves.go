package writeback

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
	"github.com/proa-project/proa/internal/sys/pace"
)

// maxConcurrent limits the transactions of a wave, which share etcd's commits.
const maxConcurrent = 16

// stepTimeout bounds a write or a wait, because no client can cancel a request.
const stepTimeout = time.Minute

// job is one call of WriteObjects.
type job struct {
	hold
	objects   [][]stored.Object // by wave
	locations map[schema.GroupVersionKind]Location
	leases    map[time.Duration]clientv3.LeaseID
	changes   map[stored.Object][]string

	progress  sync.Mutex
	unsettled map[schema.GroupVersionKind]int64 // the last revision of each kind in this wave
	result    restoring.Result
}

// conflictError names an object that has changed since the command read it.
type conflictError string

func (e conflictError) Error() string { return string(e) + " has changed" }

// WriteObjects carries out a request.
func (w *Writer) WriteObjects(ctx context.Context, request restoring.Request) (restoring.Result, error) {
	j := &job{
		hold:      hold{Writer: w, request: &request},
		locations: map[schema.GroupVersionKind]Location{}, leases: map[time.Duration]clientv3.LeaseID{},
		changes: map[stored.Object][]string{}, unsettled: map[schema.GroupVersionKind]int64{},
	}
	err := j.run(context.WithoutCancel(ctx))
	if conflict, ok := errors.AsType[conflictError](err); ok {
		j.result.Conflict = string(conflict)
		err = nil
	}
	return j.result, err
}

func bounded(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return step(ctx)
}

var namespaceKind = v1.SchemeGroupVersion.WithKind("Namespace")

func (j *job) run(ctx context.Context) error {
	if err := j.check(); err != nil {
		return err
	}
	if err := bounded(ctx, j.acquire); err != nil {
		return err
	}
	j.unsettled[namespaceKind] = j.revision
	if err := bounded(ctx, j.prepare); err != nil {
		return err
	}

	var pause time.Duration
	for i, wave := range j.request.Waves {
		pause = j.request.Pause
		if err := j.settle(ctx, pause); err != nil {
			return err
		}
		if err := j.writeWave(ctx, wave, j.objects[i]); err != nil {
			return err
		}
		if len(wave.Values) == 0 { // pods may be starting, and must not wait for the release
			pause = 0
		}
	}
	if err := j.settle(ctx, pause); err != nil {
		return err
	}
	return bounded(ctx, j.release)
}

// check decodes the objects. Whatever a backup has, only the namespace and volumes change.
func (j *job) check() (err error) {
	if j.at, err = j.Locate(namespaceKind); err != nil {
		return err
	}
	for _, wave := range j.request.Waves {
		var objects []stored.Object
		for _, value := range wave.Values {
			object, err := stored.Decode(value.Data)
			if err != nil {
				return err
			}
			if err := j.checkTarget(stored.KindOf(object), object.GetName()); err != nil {
				return err
			}
			if j.locations[stored.KindOf(object)].Namespaced && object.GetNamespace() != j.request.Namespace {
				return fmt.Errorf("%s is in another namespace", stored.Title(object))
			}
			objects = append(objects, object)
		}
		j.objects = append(j.objects, objects)

		for _, patch := range wave.Patches {
			if err := j.checkTarget(patch.Kind, patch.Name); err != nil {
				return err
			}
		}
	}
	j.locations[namespaceKind] = j.at
	return checkName(j.request.Namespace)
}

func (j *job) checkTarget(kind schema.GroupVersionKind, name string) error {
	if _, isKnown := j.locations[kind]; !isKnown {
		at, err := j.Locate(kind)
		if err != nil {
			return fmt.Errorf("%s %s: %w", kind.GroupKind(), name, err)
		}
		if !at.Namespaced && kind != v1.SchemeGroupVersion.WithKind("PersistentVolume") {
			return fmt.Errorf("%s %s is in no namespace", kind.GroupKind(), name)
		}
		j.locations[kind] = at
	}
	return checkName(name)
}

func (j *job) prepare(ctx context.Context) error {
	var all []stored.Object
	for i, wave := range j.request.Waves {
		all = append(all, j.objects[i]...)
		for _, value := range wave.Values {
			if value.TTL > 0 && j.leases[value.TTL] == clientv3.NoLease {
				lease, err := j.Etcd.Grant(ctx, int64(value.TTL/time.Second))
				if err != nil {
					return err
				}
				j.leases[value.TTL] = lease.ID
			}
		}
	}
	return j.Prepare(ctx, all, func(o stored.Object, change string) { j.changes[o] = append(j.changes[o], change) })
}

// settle lets the watchers receive what has been written. Nothing tells how far those outside this process are.
func (j *job) settle(ctx context.Context, pause time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for kind, revision := range j.unsettled {
		if err := j.AwaitCached(ctx, j.locations[kind], revision); err != nil {
			return fmt.Errorf("wait for the cache of each %s: %w", kind.Kind, err)
		}
	}
	clear(j.unsettled)
	pace.Sleep(ctx, pause)
	return nil
}

func (j *job) writeWave(ctx context.Context, wave restoring.Wave, objects []stored.Object) error {
	limit := maxConcurrent
	if wave.Ordered {
		limit = 1
	}
	err := each(ctx, len(objects), limit, func(ctx context.Context, i int) error {
		return j.put(ctx, objects[i], wave.Values[i].Revision, j.leases[wave.Values[i].TTL])
	})
	if err != nil {
		return err
	}
	return each(ctx, len(wave.Patches), maxConcurrent, func(ctx context.Context, i int) error { return j.patch(ctx, wave.Patches[i]) })
}

// each stops at a failure. It cancels no write, whose outcome would then be unknown.
func each(ctx context.Context, count, limit int, write func(ctx context.Context, i int) error) error {
	writes, failed := errgroup.WithContext(ctx)
	writes.SetLimit(limit)
	for i := range count {
		writes.Go(func() error {
			if failed.Err() != nil {
				return nil
			}
			return bounded(ctx, func(ctx context.Context) error { return write(ctx, i) })
		})
	}
	return writes.Wait()
}

// put writes an object if its key has the given revision.
func (j *job) put(ctx context.Context, object stored.Object, revision int64, lease clientv3.LeaseID) error {
	kind := stored.KindOf(object)
	at := j.locations[kind]
	key := at.key(j.request.Namespace, object.GetName())
	put, err := at.put(ctx, key, object, clientv3.WithLease(lease), clientv3.WithPrevKV())
	if err != nil {
		return fmt.Errorf("encode %s: %w", stored.Title(object), err)
	}

	result, err := j.commit(ctx, key, revision, put)
	switch {
	case err != nil:
		return fmt.Errorf("write %s: %w", stored.Title(object), err)
	case !result.Succeeded:
		return conflictError(stored.Title(object))
	}

	var old stored.Object
	if previous := result.Responses[0].GetResponsePut().PrevKv; previous != nil {
		if old, err = at.decode(ctx, key, previous.Value); err != nil {
			return err
		}
	}
	j.Written(ctx, j.request.Backup, at, object, old)

	j.progress.Lock()
	defer j.progress.Unlock()
	j.unsettled[kind] = max(j.unsettled[kind], result.Header.Revision)
	for _, change := range j.changes[object] {
		j.result.Changes = append(j.result.Changes, restoring.Change{Object: stored.Title(object), Text: change})
	}
	return nil
}

// commit tries again if only the namespace has changed, as long as that has the hold.
func (j *job) commit(ctx context.Context, key string, revision int64, put clientv3.Op) (*clientv3.TxnResponse, error) {
	for guard := int64(0); ; {
		var err error
		if guard, err = j.guard(ctx, guard); err != nil {
			return nil, err
		}
		result, err := j.Etcd.Txn(ctx).If(hasRevision(j.key(), guard), hasRevision(key, revision)).
			Then(put).Else(clientv3.OpGet(j.key(), clientv3.WithKeysOnly())).Commit()
		if err != nil || result.Succeeded {
			return result, err
		}
		if namespace := result.Responses[0].GetResponseRange().Kvs; len(namespace) == 1 && namespace[0].ModRevision == guard {
			return result, nil
		}
	}
}

func (j *job) patch(ctx context.Context, patch restoring.Patch) error {
	at := j.locations[patch.Kind]
	for {
		object, revision, err := j.get(ctx, at, at.key(j.request.Namespace, patch.Name))
		if err != nil || object == nil || object.GetUID() != patch.UID {
			return err
		}
		patched, err := merge(object, patch.Merge)
		if err != nil {
			return fmt.Errorf("patch %s: %w", stored.Title(object), err)
		}
		if stored.KindOf(patched) != patch.Kind || patched.GetName() != patch.Name {
			return conflictError(stored.Title(object)) // it has been stored in another version meanwhile
		}
		if err := j.put(ctx, patched, revision, clientv3.NoLease); !errors.As(err, new(conflictError)) {
			return err
		}
	}
}

func merge(object stored.Object, patch []byte) (stored.Object, error) {
	data, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	if data, err = jsonpatch.MergePatch(data, patch); err != nil {
		return nil, err
	}
	patched := reflect.New(reflect.TypeOf(object).Elem()).Interface().(stored.Object)
	return patched, json.Unmarshal(data, patched)
}
