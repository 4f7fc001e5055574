package apiserver

import (
	"bytes"
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/apiserver/pkg/storage/value/encrypt/identity"

	"github.com/proa-project/proa/internal/controlplane/apiserver/registry"
	"github.com/proa-project/proa/internal/kube/etcdrecord"
)

// secretsPerRead bounds the memory of CheckedEncryption. A Secret has up to 1 MiB.
const secretsPerRead = 100

// Encryption returns the EncryptionConfiguration that the server runs with, or nil.
func (s *Server) Encryption() []byte { return s.encryption }

// CheckedEncryption returns the EncryptionConfiguration that the server runs with, whatever has become of its file, or nil
// if it has none. It fails if a stored Secret needs other keys, as after another server has got new ones first. It works
// without a quorum.
func (s *Server) CheckedEncryption(ctx context.Context) ([]byte, error) {
	transformer := identity.NewEncryptCheckTransformer()
	if s.backend.Transformer != nil {
		transformer = s.backend.Transformer(corev1.Resource("secrets"))
	}

	const prefix = etcdrecord.APIPrefix + "/secrets/"
	rest := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	for from := prefix; ; {
		page, err := s.config.Etcd.Get(ctx, from, rest, clientv3.WithLimit(secretsPerRead), clientv3.WithSerializable())
		if err != nil {
			return nil, fmt.Errorf("read the Secrets: %w", err)
		}
		for _, kv := range page.Kvs {
			from = string(kv.Key) + "\x00"
			if bytes.HasPrefix(kv.Value, []byte("k8s:enc:kms:")) {
				continue // the service has the key, and its outage must not stop backups
			}
			// Some providers decrypt in place.
			if _, _, err := transformer.TransformFromStorage(ctx, bytes.Clone(kv.Value), value.DefaultContext(kv.Key)); err != nil {
				return nil, s.explainUnreadable(&registry.UnreadableError{Key: string(kv.Key), Err: err})
			}
		}
		if !page.More {
			return s.encryption, nil
		}
	}
}
