package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/restorer"
	"github.com/proa-project/proa/internal/userdata/restorer/selective"
	"github.com/proa-project/proa/internal/userdata/schedule"
)

// This file lists the contents of a backup, and restores one of its namespaces or claims.

func isPartial(opts command.RestoreOptions) bool {
	return opts.Contents || opts.Namespace != "" || opts.Claim != ""
}

// checkPartFlags also rejects an empty value, as from an unset variable, with which the whole cluster would be restored.
func checkPartFlags(opts command.RestoreOptions, args []string, isSet func(flag string) bool) error {
	for flag, value := range map[string]string{"namespace": opts.Namespace, "claim": opts.Claim, "as": opts.As, "to-node": opts.ToNode} {
		if isSet(flag) && value == "" {
			return fmt.Errorf("--%s is empty", flag)
		}
	}
	switch {
	case opts.Namespace == "" && opts.Claim == "" && (opts.As != "" || opts.ToNode != "" || opts.Overwrite):
		return errors.New("--as, --to-node and --overwrite need --namespace or --claim")
	case len(args) == 0 && (isPartial(opts) || !opts.Before.IsZero() && !opts.SettingsOnly):
		return errors.New("specify the backup: a file, a directory of backups, s3://BUCKET/PREFIX, or latest")
	case opts.List && !opts.Before.IsZero():
		return errors.New("--list prints all backups: omit --before")
	}
	return nil
}

// namePart returns the names in --namespace, --claim and --as.
func namePart(opts command.RestoreOptions) (c selective.Config, _ error) {
	c.Namespace = opts.Namespace
	c.AsNamespace = opts.As
	if opts.Claim != "" {
		as := cmp.Or(opts.As, opts.Claim)
		c.Namespace, c.Claim, _ = strings.Cut(opts.Claim, "/")
		if !strings.Contains(as, "/") {
			as = c.Namespace + "/" + as
		}
		c.AsNamespace, c.AsClaim, _ = strings.Cut(as, "/")
		if err := checkClaimName(opts.Claim); err != nil {
			return c, err
		}
		if err := checkClaimName(as); err != nil {
			return c, err
		}
	}

	for _, namespace := range []string{c.Namespace, c.AsNamespace} {
		if namespace != "" && len(validation.IsDNS1123Label(namespace)) > 0 {
			return c, fmt.Errorf("%q is not a valid name for a namespace", namespace)
		}
	}
	if c.AsClaim != "" && len(validation.IsDNS1123Subdomain(c.AsClaim)) > 0 {
		return c, fmt.Errorf("%q is not a valid name for a claim", c.AsClaim)
	}
	if opts.As != "" && c.AsNamespace == c.Namespace && c.AsClaim == c.Claim {
		return c, errors.New("--as must differ from the original's name")
	}
	return c, nil
}

// backupsBefore returns the backups that are dated before a time, and that precede a sequence number. Either may be zero.
func backupsBefore(all []schedule.Object, before command.Moment, sequence int64) ([]schedule.Object, error) {
	if before.IsZero() && sequence == 0 {
		return all, nil
	}
	all = slices.DeleteFunc(all, func(o schedule.Object) bool {
		return !before.IsZero() && !o.Created.Before(before.Time) || sequence > 0 && o.Sequence >= sequence
	})
	if len(all) == 0 {
		return nil, fmt.Errorf("there is no backup%s", describeBefore(before, sequence))
	}
	return all, nil
}

func describeBefore(before command.Moment, sequence int64) string {
	if sequence > 0 {
		return fmt.Sprintf(" before number %06d", sequence)
	}
	if before.IsZero() {
		return ""
	}
	return " before " + before.String()
}

// readSource passes the backup that a name selects to read. If that was the latest of several, it returns its sequence
// number, which the next call takes as below to get the one before it.
func (h owner) readSource(
	ctx context.Context, opts command.RestoreOptions, name string, below int64, c restorer.Config, read func(repository.Backup) error,
) (chosen int64, _ error) {
	switch {
	case hasBackups(c.Layout, name, ""):
		download, err := h.downloadBackup(ctx, opts, name, below, &c)
		if err != nil {
			return chosen, err
		}
		defer func() { _ = download.Close() }()
		if !schedule.IsFile(name) {
			chosen = schedule.SequenceOf(path.Base(c.File))
		}
	case restorer.FindSetAside(c.Layout, name, "") != "":
		return chosen, fmt.Errorf("%s is what a restore has set aside, and can only be restored as a whole", name)
	default:
		if err := findFile(opts, name, &c); err != nil {
			return chosen, err
		}
	}

	source, done, err := c.Open(ctx)
	if err != nil {
		return chosen, err
	}
	defer done()
	if err := read(source); err != nil {
		return chosen, fmt.Errorf("%s: %w", c.File, err)
	}
	return chosen, nil
}

// watcherLag is how long other servers, nodes and operators get to receive each part of a namespace.
const watcherLag = 250 * time.Millisecond

func (h owner) restorePart(ctx context.Context, opts command.RestoreOptions, name string, from restorer.Config) error {
	if opts.Contents {
		_, err := h.readSource(ctx, opts, name, 0, from, func(source repository.Backup) error {
			contents, err := selective.List(ctx, source)
			if err != nil {
				return err
			}
			return printContents(h.out, contents)
		})
		return err
	}

	c, err := namePart(opts)
	if err != nil {
		return err
	}
	var api *rest.Config
	if c.Cluster, api, err = h.moverOf(ctx, opts.Force); err != nil {
		return err
	}
	api.WarningHandler = rest.NoWarnings{} // they are for the authors of the objects
	if c.Objects, err = dynamic.NewForConfig(api); err != nil {
		return err
	}
	aside := objectsAside{layout: h.layout}
	c.Storage = control.Dial(h.layout.Control())
	c.Pause = watcherLag
	c.ToNode = opts.ToNode
	c.Overwrite = opts.Overwrite
	c.AllowPartial = opts.AllowPartial
	c.SetAside = aside.add
	c.IsLatest = opts.Before.IsZero() && hasBackups(h.layout, name, "") && !schedule.IsFile(name)

	var below int64
	for {
		var result selective.Result
		chosen, err := h.readSource(ctx, opts, name, below, from, func(source repository.Backup) (err error) {
			result, err = selective.Restore(ctx, source, c)
			return err
		})
		absent, isAbsent := errors.AsType[selective.AbsentError](err)
		if isAbsent && chosen > 0 {
			h.notices().Infof("Looking for an earlier one, because %v", absent)
			below = chosen
			continue
		}

		if aside.file != "" {
			fmt.Fprintln(h.out, "the replaced objects are set aside in", aside.file)
		}
		if err != nil {
			return err
		}
		return printPart(h.out, result, opts.AllowPartial)
	}
}

// objectsAside saves the objects that a restore replaces, in a form that kubectl reads.
type objectsAside struct {
	layout layout.Layout
	file   string // empty until there is one
}

func (a *objectsAside) add(object *unstructured.Unstructured) error {
	a.file = cmp.Or(a.file, filepath.Join(userdata.NextSetAsideDir(a.layout), "objects.json"))
	if err := os.MkdirAll(filepath.Dir(a.file), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(a.file, os.O_WRONLY|os.O_CREATE|os.O_APPEND|os.O_SYNC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(file).Encode(object.Object), file.Close())
}

func printPart(out io.Writer, r selective.Result, allowPartial bool) error {
	for _, c := range r.Claims {
		fmt.Fprintf(out, "restored claim %s on node %s (%s)\n", c.Claim, c.Node, bytesText(c.Size))
	}
	printChanges(out, r.Changes)
	text := "the backup was taken at " + r.Backup.Local().Format(time.DateTime)
	if r.Created+r.Replaced+r.Kept > 0 {
		text += fmt.Sprintf("; objects: %d created, %d replaced, %d existed and are kept", r.Created, r.Replaced, r.Kept)
	}
	fmt.Fprintln(out, text)

	var problems []string
	list := func(title string, lines []string) string {
		for _, line := range lines {
			title += "\n  " + printable.Line(line)
		}
		return title
	}
	if lacking := list("these claims lack the backup's data:", r.Lacking); len(r.Lacking) > 0 && allowPartial {
		fmt.Fprintln(out, lacking)
	} else if len(r.Lacking) > 0 {
		problems = append(problems, lacking)
	}
	if len(r.Failed) > 0 {
		problems = append(problems, list("these objects are not restored; fix the cause, and repeat the command:", r.Failed))
	}
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "\n"))
	}
	return nil
}

// printChanges prints each change once, with the objects that it applies to.
func printChanges(out io.Writer, changes []restoring.Change) {
	objects := map[string][]string{}
	for _, c := range changes {
		objects[c.Text] = append(objects[c.Text], c.Object)
	}
	if len(objects) > 0 {
		fmt.Fprintln(out, "changes from the backup:")
	}
	for _, text := range slices.Sorted(maps.Keys(objects)) {
		names := slices.Compact(slices.Sorted(slices.Values(objects[text])))
		fmt.Fprintln(out, " ", printable.Line(text+": "+strings.Join(names, ", ")))
	}
}

func printContents(out io.Writer, c selective.Contents) error {
	timeText := func(t time.Time) string { return t.Local().Format(time.DateTime) }
	fmt.Fprintf(out, "the backup of node %s, taken at %s\n", printable.Line(c.Node), timeText(c.Created))

	t := tabwriter.NewWriter(out, 0, 8, 3, ' ', 0)
	if len(c.Namespaces) > 0 {
		fmt.Fprintln(t, "\nNAMESPACE\tOBJECTS\tCLAIMS\tSIZE\tCREATED")
	}
	for _, namespace := range c.Namespaces {
		var count, size int64
		for _, claim := range c.Claims {
			if claim.Namespace == namespace.Name {
				count++
				size += claim.Size
			}
		}
		printRow(t, namespace.Name, fmt.Sprint(namespace.Objects), fmt.Sprint(count), bytesText(size), timeText(namespace.Created))
	}

	if len(c.Claims) > 0 {
		fmt.Fprintln(t, "\nCLAIM\tNODE\tSIZE\tMODIFIED\tDATA")
	}
	for _, claim := range c.Claims {
		size, modified, data := "-", "-", cmp.Or(string(claim.State), "none: it had no volume")
		if !claim.Modified.IsZero() {
			size = bytesText(claim.Size)
			modified = timeText(claim.Modified)
		}
		if claim.Reason != "" {
			data += ": " + claim.Reason
		}
		printRow(t, path.Join(claim.Namespace, claim.Name), cmp.Or(claim.Node, "-"), size, modified, data)
	}
	return t.Flush()
}
