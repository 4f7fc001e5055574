package lifecycle

import (
	"context"
	"io/fs"
	"os"

	"github.com/proa-project/proa/internal/cluster/access/userconfig"
	"github.com/proa-project/proa/internal/cluster/handle"
	"github.com/proa-project/proa/internal/cluster/isolation/rootless"
	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/cluster/server/cleanup"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/notice"
)

// DownConfig specifies what Down stops, and how it involves the user. The functions are optional, except that a purge
// needs Announce.
type DownConfig struct {
	handle.Stop
	Layout  layout.Layout
	Command placement.Command // the running command, which a rootless cluster's placement takes over
	// AnyNode also accepts a local node, which otherwise only its server may stop.
	AnyNode bool

	Confirm  func(context.Context) error // may cancel a purge
	Announce func(context.Context)       // lists the data that a purge is about to delete
	// WaitForPods returns the context and the controls for stopping pods gracefully, and a function that releases them.
	WaitForPods func() (context.Context, control.PodWait, func())
}

// Down carries out `proa down` on this host. The result is zero if another process has taken over, and reported it.
func Down(ctx context.Context, progress notice.Func, c DownConfig) (handle.Stopped, error) {
	l := c.Layout
	var none handle.Stopped

	// An ephemeral cluster deletes itself.
	if !c.KeepPods {
		if found, err := stopEphemeral(ctx, progress, l); found || err != nil {
			return resultOf(l, handle.EphemeralDeleted, err)
		}
	}

	// A user's command continues as root of the cluster's namespaces, which are not worth creating for nothing.
	if os.Geteuid() != 0 && !l.Used() && !l.HasImageStore() && !(rootless.Config{Run: l.UserRun()}).Exist() {
		return resultOf(l, handle.NoCluster, nil)
	}
	c.Command.Purpose = placement.Stop
	if c.KeepPods {
		c.Command.Purpose = placement.UseFiles
	}
	existing := placement.Existing(l)
	if done, err := placement.For(existing.Plan).Enter(ctx, existing, c.Command); done {
		return none, err
	}

	if err := RejectLocalNode(l); err != nil && !c.AnyNode {
		return none, err
	}
	if c.KeepPods {
		return resultOf(l, handle.PodsKept, stopKeepingPods(ctx, l))
	}
	if !fspath.Exists(l.Run) && !fspath.Exists(l.Data) {
		return resultOf(l, handle.NoCluster, nil)
	}

	var wait control.PodWait
	if !c.Purge && c.WaitForPods != nil {
		var release func()
		ctx, wait, release = c.WaitForPods()
		defer release()
	}
	if existing.Plan.Lifetime == plan.Ephemeral {
		c.Confirm = nil
	}
	if err := c.check(ctx); err != nil {
		return none, err
	}

	// What follows a purge needs files that it deletes.
	deleteNode := func(context.Context, notice.Func) {}
	if c.Purge {
		c.Announce(ctx)
		control.Dial(l.Control()).Withdraw(ctx)
		if node := leave(ctx, progress, l); node != "" {
			deleteNode = prepareNodeDeletion(l, node)
		}
	}
	kubeconfigs, err := userconfig.Files(l)
	if err != nil {
		progress.Infof("Cannot determine which kubeconfig files refer to this cluster: %v", err)
	}

	isEphemeral := existing.Plan.Lifetime == plan.Ephemeral // with a lease that this process cannot use, such as another user's
	err = progress.During("Stopping", func() error { return stop(ctx, l, c.Purge, !c.Purge && !isEphemeral, wait) })
	switch {
	case err != nil:
		return none, err
	case !c.Purge && isEphemeral:
		return resultOf(l, handle.EphemeralEnding, nil)
	case !c.Purge:
		return resultOf(l, handle.StateKept, nil)
	}

	deleteNode(ctx, progress) // only now, or the node would register again
	purged := remainsOfPurge(l)
	purged.Contexts = userconfig.RemoveContexts(ctx, progress, l, kubeconfigs)
	return purged, nil
}

// check returns an error if the cluster must stay as it is.
func (c DownConfig) check(ctx context.Context) error {
	if err := checkStop(ctx, c.Layout); err != nil || !c.Purge {
		return err
	}
	if !c.Force {
		if err := checkPurge(ctx, c.Layout); err != nil {
			return err
		}
	}
	if err := cleanup.CheckPurge(c.Layout); err != nil || c.Confirm == nil {
		return err
	}
	return c.Confirm(ctx)
}

// resultOf returns an outcome as a result, unless the step that leads to it has failed.
func resultOf(l layout.Layout, outcome handle.Outcome, err error) (handle.Stopped, error) {
	if err != nil {
		return handle.Stopped{}, err
	}
	resume := datadir.Reader(l.Data).Sprintf("%s", advice.Run("up"))
	return handle.Stopped{Outcomes: []handle.Outcome{outcome}, DataDir: l.Data, Resume: resume}, nil
}

func remainsOfPurge(l layout.Layout) handle.Stopped {
	kept, _ := fs.Glob(os.DirFS(l.Data), "*") // the pattern is valid
	outcome := handle.DataRemoved
	if len(kept) > 0 {
		outcome = handle.FilesKept
	} else if fspath.Exists(l.Data) {
		outcome = handle.DataEmptied
	}
	return handle.Stopped{Outcomes: []handle.Outcome{outcome}, DataDir: l.Data, Kept: kept}
}
