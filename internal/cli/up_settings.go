package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/handle"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/userdata/schedule"
)

const fileFlag = command.FileFlag

// request is what a command line and its proa.yaml ask for.
type request struct {
	config.Config // resolved from values
	opts          command.StartOptions
	values        settings.Values
	file          string
	reset         []string        // the current settings that return to their defaults
	previous      settings.Values // the cluster's settings before this request; set by withSaved
	foreground    bool            // this process becomes the server or agent
	received      bool            // another process has planned and registered it, and handed it over
}

// readRequest validates the flags, and the settings of the file that --file names. The request has no layout yet.
func (h onHost) readRequest(opts command.StartOptions) (r request, err error) {
	if got, err := placement.Receive(); err != nil {
		return r, err
	} else if got != nil {
		r = request{Config: config.Config{Plan: got.Plan}, opts: opts, values: got.Values, file: got.File, reset: got.Reset, received: true}
		return r.over(nil)
	}

	r = request{opts: opts, values: settings.FromFlags(opts.Flags), file: opts.File, reset: slices.Clone(opts.Reset)}
	if err := errors.Join(checkReset(r.reset), checkValues(r.values)); err != nil {
		return r, err
	}
	if file := h.invoked.Request; file.Parsed != nil {
		fmt.Fprint(h.progress, file.Notes)
		if err := checkFile(file); err != nil {
			return r, err
		}
		r.values = file.Selection.With(file.FromFile).With(r.values)
		r.reset = append(r.reset, settings.ResetAll)
	}
	r.values = r.values.WithFirstNode()
	defaults := settings.Values{}
	if slices.Contains(r.reset, settings.ResetAll) || slices.Contains(r.reset, settings.RegistriesKey) {
		defaults[settings.RegistriesKey] = []string{settings.NoRegistries}
	}
	if err := errors.Join(checkDriver(r.values), exportProxy(r.values)); err != nil {
		return r, err
	}
	return r.over(defaults)
}

// over returns the request with those values of a lower layer that it does not have yet.
func (r request) over(lower settings.Values) (_ request, err error) {
	r.values = lower.With(r.values)
	r.Settings, err = settings.Resolve(r.values)
	return r, err
}

func checkReset(names []string) error {
	for _, name := range names {
		switch s, _ := settings.Lookup(name); {
		case name == settings.ResetAll || name == settings.RegistriesKey:
		case s.Storage == settings.Handled:
			return fmt.Errorf("--reset does not apply to --%s: see its description in `proa help up`", name)
		case !s.IsKey():
			return fmt.Errorf("--reset: there is no setting %q: %s", name, settings.Suggest(name))
		}
	}
	return nil
}

// checkFile is checkValues for the keys that apply, so that an error has their line.
func checkFile(r handle.Request) error {
	_, err := r.Parsed.Values(func(one settings.Values) error { return checkValues(one.Only(r.FromFile.Has)) })
	return err
}

// addSaved completes the request with the cluster's current settings, prints which are kept and which are reset, and
// validates the result. Every command that starts a server or an agent calls it.
func (h onHost) addSaved(ctx context.Context, r request) (request, error) {
	current, err := r.current(ctx)
	if err != nil && !slices.Contains(r.reset, settings.ResetAll) {
		return r, err
	}
	r, notices, err := r.withSaved(current)
	if err != nil {
		return r, err
	}
	for _, notice := range notices {
		fmt.Fprintln(h.progress, notice)
	}
	if r.foreground && r.file == "" { // as at a boot, the server tolerates what it can
		return r, nil
	}
	if err := checkStart(ctx, r.Config); err != nil {
		return r, err
	}
	before, _ := settings.Resolve(current.Only(settings.ClusterScope.Has)) // invalid settings schedule nothing
	if err := checkFloatingIP(ctx, before.FloatingIP, r.Config); err != nil {
		return r, err
	}
	return r, schedule.CheckSchedule(before.Backup, r.Backup)
}

// withSavedPorts returns the configuration with the ports that the request keeps. A rootless cluster's ports are
// forwarded before addSaved runs, which reports any error.
func (r request) withSavedPorts() config.Config {
	if r.Plan.Placement != plan.UserNamespace || r.received {
		return r.Config
	}

	saved, _ := persist.Load(persist.Path(r.Layout)) // the running server is not visible from here
	inherited, _ := r.inherit(persist.WithOverrides(r.Layout, saved).Only(func(name string) bool {
		return (name == "service-node-port-range" || name == "publish") && !r.values.Has(name)
	}))
	if completed, err := r.over(inherited); err == nil {
		r.NodePorts = completed.NodePorts
		r.Node.Ports = completed.Node.Ports
	}
	return r.Config
}

// current returns the cluster's settings before the request.
func (r request) current(ctx context.Context) (settings.Values, error) {
	switch {
	case !r.foreground:
		return lifecycle.Settings(ctx, r.Layout)
	case r.file != "":
		return lifecycle.Describe(ctx, r.Layout)
	}
	return lifecycle.OwnSettings(r.Layout)
}

// withSaved decides which of the current settings the request keeps. It changes nothing.
func (r request) withSaved(current settings.Values) (_ request, notices []string, err error) {
	open := current.Only(func(name string) bool { return r.opts.Flags.Lookup(name) != nil && !r.values.Has(name) })
	inherited, err := r.inherit(open)
	if err != nil {
		return r, nil, err
	}
	inherited = inherited.With(open.Only(func(name string) bool {
		return persist.IsDefaultCopy(r.Layout, open[name]) && !slices.Contains(r.reset, name)
	}))
	given, dropped := r.values, settings.Changes(open, open, inherited)
	if r, err = r.over(inherited); err != nil {
		return r, nil, advice.Errorf("the saved setting %w; pass another value, or restore the defaults with %s", err, advice.Run("up --reset"))
	}
	defaults := r.scheduleDefaults(current)
	if r, err = r.over(defaults); err != nil {
		return r, nil, err
	}
	given = given.With(defaults)
	r.previous = current
	r.Requested = r.requested(given, dropped)

	if cluster := config.PeekCluster(r.Layout); cluster.ID != "" || cluster.Server != "" {
		if err := settings.CheckChanges(current, r.Values(), false); err != nil {
			return r, nil, fmt.Errorf("%w\nNothing was changed", err)
		}
		notices = registrationWarnings(current, r.Node)
	}
	if kept := inherited.Only(settings.Saved.Has); len(kept) > 0 {
		notices = append(notices, fmt.Sprint("Using the saved settings ", kept))
	}
	if len(dropped) > 0 {
		notices = append(notices, fmt.Sprint("No longer using ", open.Only(dropped.Has)))
	}
	return r, notices, nil
}

// scheduleDefaults returns settings.ScheduleDefaults for the cluster, of which another server may have received the flags.
func (r request) scheduleDefaults(current settings.Values) settings.Values {
	before := current.With(persist.WithOverrides(r.Layout, current))
	kept := before.Only(func(name string) bool { return !slices.Contains(r.reset, name) })
	return settings.ScheduleDefaults(before, kept.With(r.values), r.reset)
}

// inherit returns the flags that keep the current settings, except for those that the request resets. With several
// servers, a file describes only this host: the cluster's settings that it lacks may come from another server's.
func (r request) inherit(current settings.Values) (settings.Values, error) {
	if r.file == "" || len(join.OtherServers(r.Layout)) == 0 {
		return settings.Start.Inherit(current, r.reset)
	}
	ofCluster, clusterErr := settings.Start.Inherit(current.Only(settings.ClusterScope.Has), r.opts.Reset)
	isOfHost := func(name string) bool { return !settings.ClusterScope.Has(name) }
	ofHost, hostErr := settings.Start.Inherit(current.Only(isOfHost), r.reset)
	return ofHost.With(ofCluster), errors.Join(clusterErr, hostErr)
}

// requested returns the values of the cluster's settings that the user has given, has reset by name, or has dropped
// by resetting all.
func (r request) requested(given, dropped settings.Values) settings.Values {
	requested, resolved := settings.Values{}, r.Values()
	for _, name := range slices.Concat(given.Names(), r.reset, dropped.Names()) {
		if settings.ClusterScope.Has(name) {
			requested[name] = resolved[name]
		}
	}
	return requested
}

// registrationWarnings describes changed taints and removed labels. Like the kubelet, proa does not apply these changes
// to an existing Node.
func registrationWarnings(current settings.Values, node config.Node) (warnings []string) {
	if !slices.Equal(current["register-with-taints"], node.Taints) {
		warnings = append(warnings, "Warning: --register-with-taints applies only to a new node; use `kubectl taint` for this one")
	}
	for _, label := range current["node-labels"] {
		key, _, _ := strings.Cut(label, "=")
		if !slices.ContainsFunc(node.Labels, func(l string) bool { return strings.HasPrefix(l+"=", key+"=") }) {
			warnings = append(warnings, fmt.Sprintf("Warning: the node keeps its label %q; use `kubectl label` to remove it", key))
		}
	}
	return warnings
}

// secretsFlag adds the hidden flag that passes the file of secret settings to a background server.
func secretsFlag(f *pflag.FlagSet) {
	f.Func(persist.SecretsFlag, "file with the flags that contain credentials", func(path string) error {
		secrets, err := persist.Load(path)
		if err == nil && secrets == nil {
			return advice.Errorf("the file is missing; %s writes it again", advice.Run("up"))
		}
		return errors.Join(err, secrets.Fill(f))
	})
	f.Lookup(persist.SecretsFlag).Hidden = true
}
