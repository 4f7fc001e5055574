// Command comparecontrollers runs the same scenarios with kube-controller-manager and kube-scheduler and with proa's
// controllers and scheduler, and fails if the results differ. See docs/internals/controller-scenarios.md.
//
//	scenario.go, random.go    scripts and seeds → scenarios
//	cluster.go, settle.go     the processes of one side, and when they are idle
//	run.go, commands.go       a scenario → a recording
//	kubelet.go                the simulated nodes
//	facts.go, normalize.go    a recording → facts that do not vary between runs
//	diff.go, allowlist.go     both sides' facts → unexplained differences
//	restore.go                a scenario, stopped at some step → whether its namespace can be restored
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/sys/checkout"
)

func main() {
	if err := compareAll(); err != nil {
		fmt.Fprintln(os.Stderr, "compare-controllers:", err)
		os.Exit(1)
	}
}

func compareAll() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	j, scenarios, err := load()
	if err != nil {
		return err
	}
	var focus regexp.Regexp
	flag.TextVar(&focus, "focus", regexp.MustCompile(""), "run only the scenarios whose names match this regular expression")
	flag.StringVar(&j.upstream, "upstream", "", "absolute path of the directory with kube-controller-manager and kube-scheduler")
	flag.IntVar(&j.tries, "tries", 3, "how often upstream may run a scenario that differs")
	flag.BoolVar(&j.fresh, "fresh", false, "discard upstream's recordings")
	flag.BoolVar(&j.replay, "replay", false, "reuse proa's last recordings, to try a change to the comparison or to resume a run")
	seeds := flag.Int("seeds", 200, "number of random scenarios")
	parallel := flag.Int("parallel", min(3*runtime.NumCPU(), 16), "number of concurrent clusters, which mostly wait")
	show := flag.Bool("show", false, "print each step with upstream's facts")
	flag.BoolVar(&j.restores, "restores", false, "judge the restore of each seed's namespace, instead of comparing with upstream")
	flag.Parse()
	if j.restores {
		scenarios = nil
	}
	random, err := randomScenarios(*seeds)
	if err != nil {
		return err
	}
	scenarios = slices.DeleteFunc(append(scenarios, random...), func(s scenario) bool { return !focus.MatchString(s.name) })
	if len(scenarios) == 0 {
		return errors.New("no scenario matches")
	}
	if err := os.MkdirAll(j.out, 0o755); err != nil {
		return err
	}
	if failed := j.report(ctx, scenarios, *parallel, *show); failed > 0 || ctx.Err() != nil {
		return errors.Join(fmt.Errorf("%d of %d scenarios failed; logs are in %s", failed, len(scenarios), j.out), ctx.Err())
	}
	for _, a := range j.allowlist {
		if focus.String() == "" && !j.restores && !a.used.Load() {
			fmt.Println("Unused allowlist entry:", a.Reason)
		}
	}
	fmt.Printf("No unexplained difference in %d scenarios.\n", len(scenarios))
	return nil
}

// load returns the scenarios of the checkout, and a judge of $PROA_BIN or bin/proa.
func load() (*judge, []scenario, error) {
	root, err := checkout.Root()
	if err != nil {
		return nil, nil, err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, nil, err
	}
	j := &judge{
		side: side{proa: filepath.Join(root, "bin", "proa")}, source: filepath.Join(root, "test", "cmd", "comparecontrollers"),
		cache: filepath.Join(cache, "proa", "compare-controllers"), out: filepath.Join(root, ".cache", "compare-controllers"),
	}
	if binary := os.Getenv("PROA_BIN"); binary != "" {
		if j.proa, err = filepath.Abs(binary); err != nil {
			return nil, nil, err
		}
	}
	if j.allowlist, err = loadAllowlist(filepath.Join(j.source, "allowlist.yaml"), filepath.Join(root, "docs")); err != nil {
		return nil, nil, err
	}
	scenarios, err := loadScenarios(filepath.Join(j.source, "scenarios"))
	return j, scenarios, err
}

// report compares the scenarios, prints each result, and returns the number of failures.
func (j *judge) report(ctx context.Context, scenarios []scenario, parallel int, show bool) int64 {
	var failed atomic.Int64
	var group errgroup.Group
	group.SetLimit(parallel)
	for _, s := range scenarios {
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			var v verdict
			var err error
			if j.restores {
				err = j.judgeRestore(ctx, s)
			} else {
				v, err = j.compare(ctx, s)
			}
			result, details := "ok  ", v.differences(s)
			if err != nil {
				details += fmt.Sprintln(" ", err)
			}
			if details != "" {
				result = "FAIL"
				failed.Add(1)
			}
			if show && err == nil {
				details = v.story(s) + details
			}
			fmt.Printf("%s %s\n%s", result, s.name, details)
			return nil
		})
	}
	_ = group.Wait() // failures are counted instead
	return failed.Load()
}
