package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/proa-project/proa/test/lib/cluster"
)

const copyPods = 20

var copyCPUMethod = fmt.Sprintf("The stopped template has %d CRDs and %d pods that start at almost no cost. "+
	"The CPU time is the whole host's, from `proa up`\nuntil the copy is deleted, and is the median of %d rounds. "+
	"With `AGAINST` set to build 280acc12, the required ratio is 0.7, and the target 0.5.", templateCRDs, copyPods, templateRounds)

// copyCPU measures what an ephemeral copy costs besides its application.
func (b *bench) copyCPU(ctx context.Context) (results []Result, err error) {
	t, err := b.newTemplateBench(ctx, copyPods)
	if err != nil {
		return nil, err
	}

	_, err = t.withClusters(ctx, 1, func(ctx context.Context, base *cluster.Cluster) error {
		if err := t.install(ctx, base); err != nil {
			return err
		}
		if err := base.Down(ctx, false); err != nil {
			return err
		}

		var seconds []float64
		for range templateRounds {
			spent, err := hostCPUDuring(func() error {
				_, err := t.withClusters(ctx, 1, t.copyOf(base, "--ephemeral"))
				return err
			})
			if err != nil {
				return err
			}
			seconds = append(seconds, spent.Seconds())
		}
		results = []Result{{Name: "CPU time of a copy's start and deletion", Value: quantile(seconds, 0.5), Unit: "s"}}
		return nil
	})
	return results, err
}

// hostCPUDuring includes processes that nobody here waits for, and the kernel's work for namespaces and cgroups.
func hostCPUDuring(f func() error) (time.Duration, error) {
	before, err := hostCPU()
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	after, err := hostCPU()
	return after - before, err
}

// hostCPU returns how long the host's CPUs have been busy (proc_stat(5)).
func hostCPU() (time.Duration, error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	var user, nice, system, idle, iowait, irq, softirq int64
	_, err = fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq)
	return time.Duration(user+nice+system+irq+softirq) * 10 * time.Millisecond, err
}
