package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/runtime/syscallwatch"
)

const (
	observeClusters, observePairs = 4, 36
	observeWindow                 = 200 * time.Millisecond // short, so that a host's speed changes little within a pair
	observeGoal                   = 3                      // percent
	observeMethod                 = "Two clusters, with `--observe=true` and `--observe=false`, run in their own network namespaces and are loaded in turn for 0.2 s. The overhead is the\n" +
		"median loss of throughput in 144 such pairs, from four sets of clusters. The margin is half the width of its 95 % confidence interval.\n" +
		"Half of the DNS queries fail, and the connections pass a Service and a NetworkPolicy. \"Traced\" is the time\n" +
		"[after a container's start](../reference/limits.md#diagnosis), when a tracepoint slows every system call, " +
		"including those of the load generator."
)

// observeCase is a load, and the percentage of its throughput that was lost in each pair of runs.
type observeCase struct {
	name   string
	rate   func(*observedCluster, context.Context) (float64, error)
	traced bool
	losses []float64
}

// observeOverhead measures what recording pods' failures costs. No other cluster may have started a container in the last
// minutes, because its tracepoint would slow both sides.
func observeOverhead(ctx context.Context, b *bench, _ options) (results []Result, err error) {
	dir := filepath.Dir(b.cluster.Data)
	httpload := filepath.Join(dir, "httpload")
	if err := buildHTTPLoad(ctx, httpload); err != nil {
		return nil, err
	}
	cases := []*observeCase{
		{name: "DNS queries", rate: (*observedCluster).queries},
		{name: "DNS queries, traced", rate: (*observedCluster).queries, traced: true},
		{name: "new connections", rate: (*observedCluster).connections},
		{name: "new connections, traced", rate: (*observedCluster).connections, traced: true},
		{name: "API creates", rate: (*observedCluster).writes},
		{name: "API creates, traced", rate: (*observedCluster).writes, traced: true},
	}
	for set := range observeClusters {
		if err := compareObserved(ctx, dir, httpload, inTurn(set), cases); err != nil {
			return nil, err
		}
	}
	for _, c := range cases {
		rank := 0.98 / math.Sqrt(float64(len(c.losses))) // 1.96 standard deviations of the median's rank
		results = append(results, atMost("overhead, "+c.name, quantile(c.losses, 0.5), "%", observeGoal),
			partOf(Result{Name: "margin, " + c.name, Value: (quantile(c.losses, 0.5+rank) - quantile(c.losses, 0.5-rank)) / 2, Unit: "%"}))
	}
	return results, nil
}

// inTurn returns true and false, in an order that changes with each round.
func inTurn(round int) []bool { return []bool{round%2 == 0, round%2 != 0} }

// compareObserved starts a cluster with each value of --observe, and adds their results to the cases.
func compareObserved(ctx context.Context, dir, httpload string, order []bool, cases []*observeCase) (err error) {
	sides := map[bool]*observedCluster{true: {}, false: {}}
	defer func() { err = errors.Join(err, sides[true].close(), sides[false].close()) }()
	for _, observe := range order {
		sides[observe].httpload = httpload
		if err := sides[observe].start(ctx, dir, observe); err != nil {
			return err
		}
	}
	select { // until the cluster has detached its tracepoint
	case <-time.After(syscallwatch.Window + 5*time.Second):
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, c := range cases {
		for pair := range observePairs {
			rates := map[bool]float64{}
			for _, observe := range inTurn(pair) {
				if rates[observe], err = c.measure(ctx, sides[observe], observe && c.traced); err != nil {
					return fmt.Errorf("%s: %w", c.name, err)
				}
			}
			c.losses = append(c.losses, 100*(1-rates[true]/rates[false]))
		}
	}
	return nil
}

// measure returns the throughput in one window. It attaches proa's tracepoint program itself, because a cluster would
// leave it attached during the other side's turn.
func (c *observeCase) measure(ctx context.Context, on *observedCluster, traced bool) (rate float64, err error) {
	if traced {
		w := syscallwatch.New(func(observation.Pod, observation.Observation) {})
		w.Watch(syscallwatch.Container{Cgroup: "/", Process: &specs.Process{Capabilities: &specs.LinuxCapabilities{}}})
		defer func() { err = errors.Join(err, w.Close()) }()
		if gaps := w.Poll(); gaps != nil {
			return 0, errors.New(gaps[0].Because)
		}
	}
	return c.rate(on, ctx)
}
