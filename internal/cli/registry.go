package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/cluster/userconfig"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/runtime/registry"
)

const registryTimeout = 20 * time.Second

func registryFlag(f *pflag.FlagSet, r *config.Registry) {
	f.VarPF(r, "registry", "", "serve an image registry for all nodes on localhost, at port 5000 or a following one; --registry=PORT chooses it").NoOptDefVal = "true"
}

// awaitRegistry waits until the registry accepts pushes, gives the user behind sudo access, and prints the address.
func awaitRegistry(ctx context.Context, out io.Writer, c config.Config) error {
	if !c.Registry.Enabled {
		return nil
	}
	var status control.Status
	err := wait.PollUntilContextTimeout(ctx, 10*time.Millisecond, registryTimeout, true, func(ctx context.Context) (_ bool, err error) {
		if status, err = control.Dial(c.Layout.Control()).Status(ctx); status.RegistryProblem != "" {
			err = errors.New(status.RegistryProblem)
		}
		return status.Registry != "", err
	})
	if user, _ := userconfig.CallingUser(); user.Owner.UID != 0 && !rootless.Inside() {
		err = errors.Join(err, registry.SetOwner(c.Layout, user.Owner.UID))
	}
	if err != nil {
		return fmt.Errorf("the registry is not available: %w", err)
	}
	fmt.Fprintf(out, "registry: %s accepts images from docker, podman and ko\n", status.Registry)
	return nil
}
