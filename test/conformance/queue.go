package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/test/conformance/internal/record"
	"github.com/proa-project/proa/test/conformance/internal/suite"
)

// queue runs tests concurrently and reports each as it finishes.
type queue struct {
	runner  suite.Runner
	version string // of proa
	results *record.Run
	out     io.Writer
	// beforeSerial is called before each spec that needs the cluster for itself; it may be nil.
	beforeSerial func(context.Context) error

	mu           sync.Mutex
	ended, total int
}

// runAll runs the specs, n at a time, and then the serial ones.
func (q *queue) runAll(ctx context.Context, specs []suite.Spec, n int) error {
	q.total = len(specs)
	together, alone := suite.Order(specs, q.results.Took)
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(n)
	for _, batch := range suite.Batches(together) {
		group.Go(func() error { return q.run(groupCtx, batch) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for _, batch := range suite.Batches(alone) {
		if q.beforeSerial != nil {
			if err := q.beforeSerial(ctx); err != nil {
				return err
			}
		}
		if err := q.run(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

func (q *queue) run(ctx context.Context, batch []suite.Spec) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	results, err := q.runner.Run(ctx, batch)
	for _, r := range results {
		r.Version = q.version
		q.print(r)
		err = errors.Join(err, q.results.Add(r))
	}
	return err
}

func (q *queue) print(r suite.Result) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ended++
	line := fmt.Sprintf("[%d/%d] %-7s %s (%s)", q.ended, q.total, r.State, r.Name, r.Took.Round(100*time.Millisecond))
	if r.State == suite.Failed || r.State == suite.Lost {
		reason, _, _ := strings.Cut(strings.TrimSpace(r.Reason), "\n")
		line += "\n          " + reason
	}
	fmt.Fprintln(q.out, line)
}
