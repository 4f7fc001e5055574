package template

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/server/options/encryptionconfig"
	"k8s.io/apiserver/pkg/storage/value"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/kube/etcdrecord"
	"github.com/proa-project/proa/internal/kube/stored"
)

// objects are the API objects that are rewritten for the copy, indexed by etcd key.
type objects map[string]runtime.Object

// each yields the objects of one type, in the order of their keys.
func each[T runtime.Object](all objects) iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, key := range slices.Sorted(maps.Keys(all)) {
			if o, ok := all[key].(T); ok && !yield(o) {
				return
			}
		}
	}
}

// decoded maps key prefixes to the resources that are rewritten for the copy. Other resources are copied without decoding.
var decoded = map[string]string{
	"pods": "pods", "minions": "nodes", "secrets": "secrets", "configmaps": "configmaps", "persistentvolumes": "persistentvolumes",
	"services/endpoints": "endpoints", "endpointslices": "endpointslices.discovery.k8s.io", "leases": "leases.coordination.k8s.io",
	"deployments": "deployments.apps", "replicasets": "replicasets.apps", "statefulsets": "statefulsets.apps", "daemonsets": "daemonsets.apps",
	"replicationcontrollers": "replicationcontrollers", "jobs": "jobs.batch", "cronjobs": "cronjobs.batch",
	"clustertrustbundles": "clustertrustbundles.certificates.k8s.io", "persistentvolumeclaims": "persistentvolumeclaims",
	"services/specs": "services", "ipaddresses": "ipaddresses.networking.k8s.io", "servicecidrs": "servicecidrs.networking.k8s.io",
	"networkpolicies": "networkpolicies.networking.k8s.io", "ingress": "ingresses.networking.k8s.io",
}

// codec converts between objects and etcd's values, which may be encrypted.
type codec struct {
	transformers encryptionconfig.StaticTransformers
}

func newCodec(ctx context.Context, encryptionFile string) (codec, error) {
	var c codec
	if encryptionFile == "" {
		return c, nil
	}
	loaded, err := encryptionconfig.LoadEncryptionConfig(ctx, encryptionFile, false, "proa")
	if err != nil {
		return c, fmt.Errorf("encryption: %w", err)
	}
	c.transformers = loaded.Transformers
	return c, nil
}

// transformer returns the encryption transformer for an etcd key, or nil if the key's resource is copied without
// decoding.
func (c codec) transformer(key string) value.Transformer {
	for prefix, resource := range decoded {
		if strings.HasPrefix(key, etcdrecord.APIPrefix+"/"+prefix+"/") {
			return c.transformers.TransformerForResource(schema.ParseGroupResource(resource))
		}
	}
	return nil
}

func (c codec) decode(ctx context.Context, values map[string][]byte) (objects, error) {
	all := objects{}
	for key, data := range values {
		transformer := c.transformer(key)
		if transformer == nil {
			continue
		}
		plain, _, err := transformer.TransformFromStorage(ctx, data, value.DefaultContext(key))
		if err != nil {
			return nil, fmt.Errorf("decrypt %s: %w; pass the template's keys with --encryption-provider-config", key, err)
		}
		if all[key], err = stored.Decode(plain); err != nil {
			return nil, fmt.Errorf("decode %s: %w", key, err)
		}
	}
	return all, nil
}

// dropIdentity deletes all keys outside the Kubernetes API prefix, which hold the source cluster's ID, keyring, credentials
// and server list. Only its Kubernetes version stays.
func dropIdentity(values map[string][]byte) {
	maps.DeleteFunc(values, func(key string, _ []byte) bool {
		return !strings.HasPrefix(key, etcdrecord.APIPrefix+"/") && key != kubeversion.EtcdKey
	})
}

// encode serializes the objects into the values map, which is indexed by etcd key, and deletes the keys of removed objects.
func (c codec) encode(ctx context.Context, all objects, values map[string][]byte) error {
	maps.DeleteFunc(values, func(key string, _ []byte) bool { return c.transformer(key) != nil })
	for key, object := range all {
		plain, err := stored.Encode(object)
		if err == nil {
			values[key], err = c.transformer(key).TransformToStorage(ctx, plain, value.DefaultContext(key))
		}
		if err != nil {
			return fmt.Errorf("encode %s: %w", key, err)
		}
	}
	return nil
}
