package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/proa-project/proa/test/cmd/conformance/internal/assets"
	"github.com/proa-project/proa/test/cmd/conformance/internal/cluster"
	"github.com/proa-project/proa/test/cmd/conformance/internal/record"
	"github.com/proa-project/proa/test/cmd/conformance/internal/registry"
	"github.com/proa-project/proa/test/cmd/conformance/internal/report"
	"github.com/proa-project/proa/test/cmd/conformance/internal/suite"
)

// run builds the assets, runs the selected specs and publishes the report.
func (c config) run(ctx context.Context) error {
	selectSpecs, judge := c.clusterSpecs, c.judge
	if c.node {
		selectSpecs, judge = c.nodeSpecs, c.judgeNode
	}
	var made assets.Assets
	var specs []suite.Spec
	err := c.transfer.Obtain(ctx, &made, func() (err error) {
		made, err = assets.Make(ctx, assets.Config{
			Module: filepath.Join(c.root, "test", "cmd", "conformance"), Cache: c.cache,
			Minor: c.minor, Given: c.given, Drivers: c.drivers, NodeSuite: c.node, Log: os.Stderr,
		})
		if err == nil {
			specs, err = selectSpecs(ctx, made) // before packing, because it caches the list of specs among the programs
		}
		return err
	}, &made.Programs, &made.Images)
	if err == nil && c.transfer.IsPacked() {
		specs, err = selectSpecs(ctx, made)
	}
	if err != nil {
		return err
	}
	if len(specs) == 0 {
		return fmt.Errorf("no test matches")
	}
	if c.list {
		for _, s := range specs {
			fmt.Println(s.Name)
		}
		return nil
	}
	version, err := cluster.Cluster{Binary: c.binary()}.Version(ctx)
	if err != nil {
		return err
	}
	results, err := record.Open(c.runDir(), version, c.kept())
	if err != nil {
		return err
	}
	defer results.Close()
	began := time.Now()
	open := func() []suite.Spec {
		return slices.DeleteFunc(slices.Clone(specs), func(s suite.Spec) bool { return results.Has(s.Name) })
	}
	var runErr error
	if len(open()) > 0 {
		runErr = judge(ctx, made, open(), results)
	}
	if runErr != nil && !errors.Is(runErr, context.Canceled) {
		return runErr
	}
	r := report.Report{Suite: made.Version, Machine: report.Machine(), Asked: c.selection, Results: results.Results(), Missing: len(open()), Elapsed: time.Since(began)}
	return errors.Join(runErr, c.publish(r, results))
}

// binary returns the path of the proa to test: $PROA_BIN, or bin/proa.
func (c config) binary() string {
	return cmp.Or(os.Getenv("PROA_BIN"), filepath.Join(c.root, "bin", "proa"))
}

// clusterSpecs returns the selected specs of the e2e suite.
func (c config) clusterSpecs(ctx context.Context, made assets.Assets) ([]suite.Spec, error) {
	all, err := suite.List(ctx, made.E2E(), "--provider=skeleton", "--kubeconfig=/dev/null")
	if err != nil {
		return nil, err
	}
	return suite.Select(all, c.selection)
}

// kept returns the filter for the previous results to retain, or nil for the default.
func (c config) kept() func(suite.Result) bool {
	if !c.rerun {
		return nil
	}
	return func(r suite.Result) bool { return r.State == suite.Passed || r.State == suite.Skipped }
}

// runDir returns the results directory for this selection, so that running a single test does not overwrite the results
// of a long run.
func (c config) runDir() string {
	if c.selection == (suite.Selection{}) {
		return filepath.Join(c.state, "all")
	}
	data, _ := json.Marshal(c.selection) // strings and a bool
	sum := sha256.Sum256(data)
	return filepath.Join(c.state, "some-"+hex.EncodeToString(sum[:4]))
}

// judge runs specs of the e2e suite against a cluster.
func (c config) judge(ctx context.Context, made assets.Assets, specs []suite.Spec, results *record.Run) (err error) {
	proa := cluster.Cluster{
		Binary: c.binary(), Data: filepath.Join(c.state, "cluster"), Two: c.nodes == 2, Dual: c.dual, Minor: c.minor, Log: os.Stderr,
	}
	release, err := proa.Hold(!c.keep)
	if err != nil {
		return err
	}
	defer release()
	images, err := registry.Serve(made.Images)
	if err != nil {
		return err
	}
	defer images.Close()
	if err := proa.Up(ctx, c.keep); err != nil {
		return err
	}
	if !c.keep {
		defer func() { err = errors.Join(err, proa.Purge(context.WithoutCancel(ctx))) }()
	}
	if !c.transfer.IsPacked() { // an emulated host would take many minutes, so it pulls only the images that it needs
		if err := proa.Import(ctx, made.Images); err != nil {
			return err
		}
	}
	if err := proa.PullFrom(images.Port); err != nil {
		return err
	}
	e2e := suite.Runner{
		Program: made.E2E(), Title: "Kubernetes e2e suite", Dir: results.Logs(), Logs: results.Logs(), Limit: c.limit,
		Args: []string{
			"--provider=skeleton", "--node-os-distro=" + distro(),
			"--kubeconfig=" + proa.Kubeconfig(), "--kubectl-path=" + made.Kubectl(), "--e2e-output-dir=" + results.Logs(),
		},
	}
	q := queue{budget: c.batch, runners: []runner{e2e}, results: results, out: os.Stderr}
	return q.runAll(ctx, specs, c.parallel)
}

// distro returns the name by which the suite decides whether nodes have AppArmor.
func distro() string {
	if _, err := os.Stat("/sys/kernel/security/apparmor/profiles"); err == nil {
		return "ubuntu"
	}
	return "custom"
}

// publish writes the report to the terminal, to files next to the results and, for a full run, to the documentation.
func (c config) publish(r report.Report, results *record.Run) error {
	if err := r.Text(os.Stdout); err != nil {
		return err
	}
	if err := writeFile(filepath.Join(results.Dir(), "report.txt"), r.Text); err != nil {
		return err
	}
	if err := writeFile(filepath.Join(results.Dir(), "junit.xml"), r.JUnit); err != nil {
		return err
	}
	fmt.Printf("\nreport, junit.xml and logs: %s\n", results.Dir())
	if r.Missing > 0 {
		return nil
	}
	if err := results.Done(); err != nil {
		return err
	}
	if c.selection == (suite.Selection{}) && !c.node && c.minor == "" {
		if err := r.Insert(filepath.Join(c.root, "docs", "internals", "conformance.md")); err != nil {
			return err
		}
	}
	if r.Tally().Failed > 0 {
		return errFailed
	}
	return nil
}

func writeFile(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}
