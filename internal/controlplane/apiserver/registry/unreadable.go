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

// watchedTransformer wraps a Transformer and reports decryption failures to a callback. The watch cache itself does not
// report them; it retries forever.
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

// keyServerFailed reports whether decrypting data failed because its key management service (KMS) did not respond. Such
// a failure may be temporary.
func keyServerFailed(data []byte, err error) bool {
	// Match KMS-encrypted values, but exclude two k8s.io/apiserver errors that indicate misconfiguration: no provider
	// matches the value, or encryption is not configured at all.
	return bytes.HasPrefix(data, []byte("k8s:enc:kms:")) &&
		!strings.Contains(err.Error(), "no matching prefix found") &&
		!strings.Contains(err.Error(), "identity transformer")
}
