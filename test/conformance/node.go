package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/proa-project/proa/test/conformance/internal/assets"
	"github.com/proa-project/proa/test/conformance/internal/record"
	"github.com/proa-project/proa/test/conformance/internal/registry"
	"github.com/proa-project/proa/test/conformance/internal/suite"
	"github.com/proa-project/proa/test/conformance/internal/testnode"
)

//go:embed node-exclusions.txt
var nodeExclusions string

// nodeSpecs returns the selected specs of the node suite that are not excluded. With -list it
// prints the excluded ones.
func (c config) nodeSpecs(ctx context.Context, made assets.Assets) ([]suite.Spec, error) {
	all, err := suite.List(ctx, made.E2ENode())
	if err != nil {
		return nil, err
	}
	exclusions, err := suite.ParseExclusions(nodeExclusions)
	if err != nil {
		return nil, err
	}
	included, excluded, err := suite.Exclude(all, exclusions)
	if err != nil {
		return nil, err
	}
	if c.list {
		for _, reason := range slices.Sorted(maps.Keys(excluded)) {
			fmt.Fprintf(os.Stderr, "%4d excluded: %s\n", len(excluded[reason]), reason)
		}
	}
	by := c.selection
	by.Any = true
	return suite.Select(included, by)
}

// judgeNode runs specs of the node suite against a new node.
func (c config) judgeNode(ctx context.Context, made assets.Assets, specs []suite.Spec, results *record.Run) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	node := &testnode.Node{Binary: filepath.Join(c.root, "bin", "proa"), Dir: filepath.Join(results.Dir(), "host")}
	version, err := node.Cluster().Version(ctx)
	if err != nil {
		return err
	}
	images, err := registry.Serve(made.Images)
	if err != nil {
		return err
	}
	defer images.Close()
	defer func() { err = errors.Join(err, node.Purge(context.WithoutCancel(ctx))) }()
	if err := node.Start(ctx); err != nil {
		return err
	}
	if err := errors.Join(node.ServePorts(ctx), node.Cluster().Import(ctx, made.Images), node.Cluster().PullFrom(images.Port)); err != nil {
		return err
	}
	runner := suite.Runner{
		Program: made.E2ENode(), Title: "E2eNode Suite", Dir: node.Dir, Env: node.Env(), Logs: results.Logs(), Limit: c.limit,
		Args: []string{
			"--start-services=false", "--stop-services=false", "--prepull-images=false", "--system-spec-file=" + node.SystemSpec(),
			"--host=" + testnode.Host, "--bearer-token=" + node.Token, "--node-name=" + testnode.Name, "--dns-domain=cluster.local",
			"--container-runtime-endpoint=unix://" + node.CRISocket, "--kubectl-path=" + made.Kubectl(),
		},
	}
	q := queue{runner: runner, version: version, results: results, out: os.Stderr, beforeSerial: node.Reset}
	return q.runAll(ctx, specs, c.parallel)
}
