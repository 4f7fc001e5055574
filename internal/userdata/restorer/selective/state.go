package selective

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apiserver/pkg/server/options/encryptionconfig"
	"k8s.io/apiserver/pkg/storage/value"

	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/kube/etcdrecord"
	"github.com/proa-project/proa/internal/kube/stored"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// state has the API objects of a backup, as etcd stored them.
type state struct {
	values       map[string][]byte // by key, below keyPrefix
	encryption   *os.File
	transformers encryptionconfig.StaticTransformers // loaded for the first encrypted value
}

const keyPrefix = etcdrecord.APIPrefix + "/"

func pathOf(file *os.File) string { return fmt.Sprint("/proc/self/fd/", file.Fd()) }

func openState(files stateFiles) (*state, error) {
	values, err := etcd.SnapshotValues(pathOf(files.Database), keyPrefix)
	if err != nil {
		return nil, fmt.Errorf("%w: its state: %w", archive.ErrCorrupt, err)
	}
	return &state{values: values, encryption: files.Encryption}, nil
}

func (s *state) keys(match func(key string) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.values)), func(key string) bool { return !match(key) })
}

// namespaceOf returns the namespace in a key, which ends in RESOURCE/NAMESPACE/NAME. For an object without a namespace,
// it may return another part.
func namespaceOf(key string) string {
	if parts := strings.Split(key, "/"); len(parts) >= 3 {
		return parts[len(parts)-2]
	}
	return ""
}

// objectsIn returns the objects of a namespace.
func (s *state) objectsIn(ctx context.Context, namespace string) ([]stored.Object, error) {
	objects, err := s.decodeAll(ctx, s.keys(func(key string) bool { return namespaceOf(key) == namespace }))
	return slices.DeleteFunc(objects, func(o stored.Object) bool { return o.GetNamespace() != namespace }), err
}

// below returns the objects whose keys begin with a directory.
func (s *state) below(ctx context.Context, dir string) ([]stored.Object, error) {
	return s.decodeAll(ctx, s.keys(func(key string) bool { return strings.HasPrefix(key, dir+"/") }))
}

// get returns nil if there is no such key.
func (s *state) get(ctx context.Context, key string) (stored.Object, error) {
	if s.values[key] == nil {
		return nil, nil
	}
	object, err := s.decode(ctx, key)
	if err != nil {
		return nil, fmt.Errorf("read %q in the backup: %w", key, err)
	}
	return object, nil
}

func (s *state) decodeAll(ctx context.Context, keys []string) (objects []stored.Object, _ error) {
	for _, key := range keys {
		object, err := s.get(ctx, key)
		if err != nil {
			return nil, err
		}
		if object != nil {
			objects = append(objects, object)
		}
	}
	return objects, nil
}

func (s *state) decode(ctx context.Context, key string) (stored.Object, error) {
	data, err := s.decrypt(ctx, key)
	if err != nil {
		return nil, err
	}
	return stored.Decode(data)
}

// decrypt tries the keys of each resource, because a key in etcd does not name its API group.
func (s *state) decrypt(ctx context.Context, key string) ([]byte, error) {
	data := s.values[key]
	if !bytes.HasPrefix(data, []byte("k8s:enc:")) {
		return data, nil
	}
	if s.transformers == nil && s.encryption != nil {
		loaded, err := encryptionconfig.LoadEncryptionConfig(ctx, pathOf(s.encryption), false, "proa")
		if err != nil {
			return nil, err
		}
		s.transformers = loaded.Transformers
	}

	failure := fmt.Errorf("%w: it lacks the encryption keys", archive.ErrCorrupt)
	for _, transformer := range s.transformers {
		plain, _, err := transformer.TransformFromStorage(ctx, bytes.Clone(data), value.DefaultContext(keyPrefix+key))
		// AES-CBC can accept a wrong key of the same name.
		if err == nil && (bytes.HasPrefix(plain, []byte("k8s\x00")) || bytes.HasPrefix(plain, []byte(`{"`))) {
			return plain, nil
		} else if err != nil {
			failure = err
		}
	}
	return nil, failure
}

// volumes returns the PersistentVolumes by name.
func (s *state) volumes(ctx context.Context) (map[string]userdata.Volume, error) {
	volumes, err := typedBelow[v1.PersistentVolume](ctx, s, "persistentvolumes")
	if err != nil {
		return nil, err
	}
	nodes, err := typedBelow[v1.Node](ctx, s, "minions")
	byName := map[string]userdata.Volume{}
	for _, volume := range userdata.Classify(volumes, nodes) {
		byName[volume.Name] = volume
	}
	return byName, err
}

func typedBelow[T any](ctx context.Context, s *state, dir string) (typed []T, _ error) {
	objects, err := s.below(ctx, dir)
	for _, object := range objects {
		if o, ok := any(object).(*T); ok {
			typed = append(typed, *o)
		}
	}
	return typed, err
}

// volumeOf returns the volume that is bound to a claim.
func volumeOf(claim *v1.PersistentVolumeClaim, volumes map[string]userdata.Volume) (userdata.Volume, bool) {
	volume, exists := volumes[claim.Spec.VolumeName]
	return volume, exists && volume.Object.Spec.ClaimRef != nil && volume.Object.Spec.ClaimRef.UID == claim.UID
}

// idOf returns where a backup has the data of a volume. Its server may have that of a node that has lost its label.
func idOf(volume userdata.Volume, info archive.Info) archive.VolumeID {
	if len(volume.Nodes) == 1 {
		return archive.VolumeID{Node: volume.Node, Volume: volume.Name}
	}
	return archive.VolumeID{Node: info.Node, Volume: volume.Name}
}

// recordOf returns what a backup has of a volume, given whether it has its directory. Earlier releases wrote no records.
func recordOf(volume string, isPresent bool, info archive.Info) archive.Record {
	i := slices.IndexFunc(info.Records, func(c archive.Record) bool { return c.Volume == volume })
	switch {
	case i >= 0 && (isPresent || !info.Records[i].Saved()):
		return info.Records[i]
	case isPresent:
		return archive.Record{State: archive.Consistent}
	case !info.Volumes:
		return archive.Record{State: archive.Excluded, Reason: "the backup has no volumes"}
	}
	return archive.Record{State: archive.Missing, Reason: "the backup lacks its directory"}
}
