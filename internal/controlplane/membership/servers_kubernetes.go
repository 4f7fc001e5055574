package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/kube/etcdrecord"
)

// StoredKubernetes is the cluster's version and gates. The zero value means that none are stored.
type StoredKubernetes struct {
	kubeversion.Selection
	// Unrecorded means that etcd has objects, from a release that stored no version.
	Unrecorded bool
	revision   int64
}

// ReadKubernetes reads the cluster's version and gates.
func ReadKubernetes(ctx context.Context, kv clientv3.KV) (stored StoredKubernetes, _ error) {
	got, err := kv.Get(ctx, kubeversion.EtcdKey)
	if err == nil && len(got.Kvs) > 0 {
		stored.revision, err = got.Kvs[0].ModRevision, json.Unmarshal(got.Kvs[0].Value, &stored.Selection)
	}
	if err == nil && stored.revision == 0 {
		got, err = kv.Get(ctx, etcdrecord.APIPrefix+"/namespaces/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		stored.Unrecorded = err == nil && got.Count > 0
	}
	if err != nil {
		return stored, fmt.Errorf("read the cluster's Kubernetes version: %w", err)
	}
	return stored, nil
}

// Replace stores next, unless another server has stored something else since s was read.
func (s StoredKubernetes) Replace(ctx context.Context, kv clientv3.KV, next kubeversion.Selection) error {
	value, err := json.Marshal(next)
	if err != nil || reflect.DeepEqual(s.Selection, next) {
		return err
	}
	result, err := kv.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(kubeversion.EtcdKey), "=", s.revision)).
		Then(clientv3.OpPut(kubeversion.EtcdKey, string(value))).Else(clientv3.OpGet(kubeversion.EtcdKey)).Commit()
	if err != nil {
		return fmt.Errorf("store the cluster's Kubernetes version: %w", err)
	}
	if result.Succeeded {
		return nil
	}
	if now := result.Responses[0].GetResponseRange().Kvs; len(now) == 0 || string(now[0].Value) != string(value) {
		return errors.New("another server has just changed the Kubernetes version or gates: run the same command again")
	}
	return nil
}

// CheckKubernetes returns an error if a live server serves another API than this one, or is too old to run next to it.
//
// Neither may prevent a start: after all servers were down, the entry of the last one expires only once there is a quorum.
func (r *Registry) CheckKubernetes() error {
	alive, _ := r.Servers()
	for _, s := range alive {
		if s.Node == r.own.Node {
			continue
		}
		if s.LatestKubernetes == 0 {
			return fmt.Errorf("the server %s runs a build of proa that cannot be mixed with this one: "+
				"upgrade all hosts to build 280acc12 first", s.Node)
		}
		if !reflect.DeepEqual(s.Kubernetes, r.own.Kubernetes) {
			return fmt.Errorf("the Kubernetes version or gates differ from those of %s (%s): run `proa restart` on each server that has the earlier ones", s.Node, s.Kubernetes.Version)
		}
	}
	return nil
}

// CheckRaise returns an error if a live server other than node has a release that cannot serve a version. Such a server
// would lose the version's fields in the objects that it updates, and would not start again.
func CheckRaise(ctx context.Context, client *clientv3.Client, node string, to kubeversion.Minor) error {
	r, err := OpenRegistry(ctx, client, Server{Node: node}, slog.Default())
	if err != nil {
		return err
	}
	alive, _ := r.Servers()
	for _, s := range alive {
		if latest := cmp.Or(s.LatestKubernetes, kubeversion.Unrecorded); s.Node != node && latest < to {
			return fmt.Errorf("cannot raise the Kubernetes version to %s: the server %s has a release of proa that serves at most %s. "+
				"Upgrade proa on all servers first", to, s.Node, latest)
		}
	}
	return nil
}
