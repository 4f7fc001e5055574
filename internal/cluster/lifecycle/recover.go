package lifecycle

import (
	"context"
	"errors"
	"fmt"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/process"
)

// PrepareRecovery stops the server and marks its etcd to become the only member at the next start.
func PrepareRecovery(ctx context.Context, l layout.Layout) error {
	if !fspath.Exists(l.Etcd()) {
		return fmt.Errorf("%s has no embedded etcd: only servers that keep the state in their own etcd can be recovered", l.Data)
	}
	if err := atomicfile.Write(l.ForceNewCluster(), nil, 0o600); err != nil {
		return errors.Join(err, process.ErrNotRoot)
	}
	return stopServer(ctx, l)
}
