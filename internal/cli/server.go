package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/access/userconfig"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/cluster/server/startup"
	"github.com/proa-project/proa/internal/cluster/template"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/config/settings"
)

func (h onHost) Server(ctx context.Context, opts command.ServerOptions, _ []string) error {
	r, err := h.readServerRequest(opts)
	if err != nil {
		return err
	}
	if r.Layout, err = h.find(); err != nil {
		return err
	}

	hasState := os.Geteuid() == 0 && !r.Ephemeral // a rootless server sees its state once it has entered its placement
	if hasState {
		if err := template.Resume(ctx, r.Layout); err != nil {
			return err
		}
	}
	r, release, err := r.plan(h.selected.cmd)
	if err != nil {
		return err
	}
	defer release()

	startedByUp := os.Getenv(startup.FDEnv) != ""
	r.Requested = r.requested(r.values, nil)
	r.CompleteFlags = !startedByUp && lifecycle.WritesAllFlags(r.Layout)

	readsFile := hasState && r.file != ""
	if hasState {
		if r, err = h.inForeground(ctx, r); err != nil {
			return err
		}
	}
	isNew := hasState && !readsFile && !r.Layout.HoldsCluster()
	// Under `proa up`, which prints the kubeconfig itself, standard output is the log.
	printsKubeconfig := r.Plan.Lifetime == plan.Ephemeral && r.PrintsKubeconfig() && !startedByUp

	ctx, server, err := lifecycle.Serve(ctx, r.Config, h.handOver(placement.Serve, r))
	if err != nil {
		return err
	}
	r.Config = server.Config
	if isNew { // a mistake must not leave a cluster behind
		err = checkStart(ctx, r.Config)
	}
	if isNew && err == nil && !startedByUp {
		err = checkFloatingIP(ctx, netip.Addr{}, r.Config)
	}
	if err == nil {
		err = h.runServer(ctx, r, server.Hooks, printsKubeconfig)
	}
	return server.Finish(ctx, err)
}

// inForeground adds the saved settings to the configuration of a server or an agent in this process. r.values stay as
// the user has given them.
func (h onHost) inForeground(ctx context.Context, r request) (request, error) {
	if r.file == "" && lifecycle.IsLaunched(r.Layout, settings.FromFlags(r.opts.Flags)) {
		return r, nil
	}
	r.foreground = true
	completed, err := h.addSaved(ctx, r)
	r.Config = completed.Config
	return r, err
}

// readServerRequest is readRequest, except that an empty --controllers selects none, as in kube-controller-manager. For
// `proa up`, an empty flag resets the saved setting.
func (h onHost) readServerRequest(opts command.ServerOptions) (request, error) {
	const name = "controllers"
	isSet := opts.Flags.Changed(name)
	r, err := h.readRequest(opts.StartOptions)
	if err != nil {
		return r, err
	}

	if isSet && r.Controllers == nil && !r.APIOnly {
		r.values[name] = []string{"scheduler"}
	}
	if opts.Flags.Changed(lifecycle.ParentFlag) {
		r.Plan.Caller, _ = opts.Flags.GetInt(lifecycle.ParentFlag) // the flag is an integer
		r.values["ephemeral"] = []string{"true"}
	}
	return r.over(nil)
}

// serverArguments returns the arguments for a background server with the settings of c.
func serverArguments(name string, c config.Config) []string {
	passed := c.Values().Only(func(name string) bool { return !settings.Handled.Has(name) })
	if c.Plan.Caller != 0 {
		passed[lifecycle.ParentFlag] = []string{strconv.Itoa(c.Plan.Caller)}
	}
	return persist.Command{Name: name, Flags: passed}.Arguments(c.Layout)
}

// runServer runs a server in this process, and does what `proa up` does around a background one.
func (h onHost) runServer(ctx context.Context, r request, hooks config.Hooks, printsKubeconfig bool) error {
	for _, text := range unusedSettings(r.Config) {
		slog.Warn("Some settings have no effect", "reason", text)
	}
	var completing sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var incomplete error // why the cluster is of no use to the reader of its kubeconfig

	began, announce := time.Now(), hooks.Ready
	hooks.Locked = func() error { return r.writeFiles(h.progress) }
	hooks.Ready = func() {
		completing.Go(func() {
			// As after `proa up`, a cluster that lacks a node or an image keeps running.
			err := r.complete(ctx, h.progress, began)
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				slog.Error("Failed to apply some settings", "err", err)
			}
			announce()
			if !printsKubeconfig {
				return
			}
			if err := h.printKubeconfig(ctx, r.Config); err != nil && ctx.Err() == nil {
				incomplete = err
				cancel()
			}
		})
	}
	err := h.servers.All(ctx, r.Config, hooks)
	cancel()
	completing.Wait()
	return cmp.Or(incomplete, err)
}

// writeFiles applies the settings that the server reads from files of their own.
func (r request) writeFiles(progress io.Writer) (err error) {
	if r.values.Has(httpProxyFlag) || r.values.Has(noProxyFlag) {
		err = lifecycle.SaveProxy(command.Printer(progress), r.Layout, false)
	}
	if err == nil && r.Registries != "" {
		_, err = persist.ReplaceRegistries(r.Layout, persist.RegistriesFile(r.Registries))
	}
	return err
}

// saveProtected makes the flags that protect something outlast a command line that the user has written.
func (r request) saveProtected() error {
	if !r.foreground {
		return nil
	}
	return lifecycle.SaveProtected(r.Layout, r.values)
}

// complete applies the settings that need a Ready node.
func (r request) complete(ctx context.Context, progress io.Writer, began time.Time) (err error) {
	if r.file != "" && r.Plan.Lifetime == plan.Persistent {
		err = persist.Save(persist.Path(r.Layout), r.Values().Only(settings.Saved.Has))
	} else {
		err = r.saveProtected()
	}
	if r.values.Has("nodes") || r.Template.From != "" {
		err = errors.Join(err, upLocalNodes(ctx, progress, progress, r.Config, began))
	}
	return errors.Join(err, preloadImages(ctx, progress, r.Config))
}

// printKubeconfig prints the kubeconfig of an ephemeral cluster once a copy's pods are Ready, and then closes standard output.
func (h onHost) printKubeconfig(ctx context.Context, c config.Config) error {
	if err := awaitCopy(ctx, h.notices(), c); err != nil {
		return err
	}
	return errors.Join(userconfig.Print(ctx, os.Stdout, userconfig.TargetOf(c)), closeOutput())
}

// closeOutput signals EOF to the reader of standard output. It redirects the descriptor to /dev/null, so that no other
// file reuses the number.
func closeOutput() error {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer null.Close()
	return unix.Dup3(int(null.Fd()), int(os.Stdout.Fd()), 0)
}
