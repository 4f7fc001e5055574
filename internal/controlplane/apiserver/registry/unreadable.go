package registry

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"k8s.io/apiserver/pkg/storage/value"
)

// UnreadableError indicates that a stored value cannot be decrypted with the keys that the server was started with.
type UnreadableError struct {
	Key string // etcd key
	Err error
}

func (e *UnreadableError) Error() string {
	return fmt.Sprintf("%s can't be decrypted: %v", e.Key, e.Err)
}
func (e *UnreadableError) Unwrap() error { return e.Err }

// watchedTransformer reports values that it cannot decrypt, which a watch cache would otherwise retry forever.
type watchedTransformer struct {
	value.Transformer
	report func(*UnreadableError)
}

func (t watchedTransformer) TransformFromStorage(ctx context.Context, data []byte, dataCtx value.Context) ([]byte, bool, error) {
	out, stale, err := t.Transformer.TransformFromStorage(ctx, data, dataCtx)
	if err != nil && ctx.Err() == nil && !keyServerFailed(data, err) {
		t.report(&UnreadableError{Key: string(dataCtx.AuthenticatedData()), Err: err})
	}
	return out, stale, err
}

// keyServerFailed reports whether data may be readable later: a key management
// service (KMS) is configured for it and did not respond.
func keyServerFailed(data []byte, err error) bool {
	// These strings come from k8s.io/apiserver: the prefix of KMS-encrypted values, the error when no configured
	// provider matches, and the error when encryption is not configured.
	return bytes.HasPrefix(data, []byte("k8s:enc:kms:")) &&
		!strings.Contains(err.Error(), "no matching prefix found") &&
		!strings.Contains(err.Error(), "identity transformer")
}
