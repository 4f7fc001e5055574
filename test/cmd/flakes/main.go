// Command flakes measures how often tests fail. It repeats test targets of the Makefile in shuffled order, while it competes
// with them for the CPUs and the disk, and prints each test that has failed with its rate. The arguments run concurrently,
// and the targets of one argument take turns.
//
//	go run ./test/cmd/flakes TARGET[,TARGET…]=ROUNDS…
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// logDir has the output of each run of a package that failed, with the seed of its order.
const logDir = ".cache/flakes"

// repetition has targets of the Makefile, and how often to make them.
type repetition struct {
	targets []string
	rounds  int
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "flakes:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	repetitions, err := parse(args)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(logDir); err != nil {
		return err
	}
	if err := os.MkdirAll(logDir, 0o755); err != nil {
		return err
	}

	// An interrupted run still prints what it has found.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	group, ctx := errgroup.WithContext(ctx)
	compete(ctx, group)
	results := newTally(logDir)
	group.Go(func() error {
		defer stop()
		tests, ctx := errgroup.WithContext(ctx)
		for _, r := range repetitions {
			tests.Go(func() error { return r.repeat(ctx, results) })
		}
		return tests.Wait()
	})
	err = group.Wait()

	return errors.Join(err, results.report(os.Stdout))
}

func parse(args []string) ([]repetition, error) {
	var repetitions []repetition
	for _, arg := range args {
		targets, count, _ := strings.Cut(arg, "=")
		rounds, err := strconv.Atoi(count)
		if err != nil || rounds < 0 {
			return nil, fmt.Errorf("%q is not TARGET=ROUNDS", arg)
		}
		repetitions = append(repetitions, repetition{strings.Split(targets, ","), rounds})
	}
	return repetitions, nil
}

func (r repetition) repeat(ctx context.Context, results *tally) error {
	for round := 1; round <= r.rounds; round++ {
		for _, target := range r.targets {
			began := time.Now()
			failed, err := makeOnce(ctx, target, results)
			if err != nil {
				return fmt.Errorf("round %d of %s: %w", round, target, err)
			}
			fmt.Printf("%s, round %d of %d: %d failed in %v\n", target, round, r.rounds, failed, time.Since(began).Round(time.Second))
		}
	}
	return nil
}

// makeOnce makes a target, adds its tests to the results, and returns how many of them failed.
func makeOnce(ctx context.Context, target string, results *tally) (failed int, err error) {
	cmd := exec.CommandContext(ctx, "make", "--no-print-directory", "--silent", target, "TESTFLAGS=-json -shuffle=on")
	cmd.Stderr = os.Stderr
	// make would not pass a signal on to the tests.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	events, err := cmd.StdoutPipe()
	if err != nil {
		return 0, err
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}

	failed, readErr := results.read(ctx, events)
	_ = events.Close() // make must not block on output that is no longer read
	makeErr := cmd.Wait()
	if failed > 0 {
		makeErr = nil
	}
	return failed, errors.Join(readErr, makeErr)
}
