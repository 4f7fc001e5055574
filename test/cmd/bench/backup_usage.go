package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/test/lib/cluster"
)

const mebibyte, sampleInterval = 1 << 20, 50 * time.Millisecond

// backupUsage is what one backup has taken. Sizes are in MiB; memory and temporary are peaks.
type backupUsage struct{ seconds, cpu, uploaded, memory, temporary float64 }

// backupWatcher measures the scheduled backups of a cluster.
type backupWatcher struct {
	cluster *cluster.Cluster
	idle    float64   // the server's memory before it had a schedule
	last    time.Time // when the previous backup began
}

// usageOf returns the CPU time, memory and temporary copies of a process. Its memory excludes the binary's pages.
func usageOf(pid int) (u backupUsage) {
	cpu, _ := cpuOf(pid)
	u.cpu = cpu.Seconds()
	u.memory = pssOf(strconv.Itoa(pid)).anonymous

	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	for _, descriptor := range descriptors {
		var file syscall.Stat_t
		if target, _ := os.Readlink(descriptor); strings.Contains(target, "/.proa-backup-") && syscall.Stat(descriptor, &file) == nil {
			u.temporary += float64(file.Blocks*512) / mebibyte
		}
	}
	return u
}

// await returns the usage of the next backup. It samples the server ten times for each status.
func (w *backupWatcher) await(ctx context.Context) (u backupUsage, _ error) {
	l, err := layout.For(w.cluster.Data)
	if err != nil {
		return u, err
	}
	var cpuBefore float64
	for {
		status, err := control.Dial(l.Control()).Status(ctx) // a command would compete for the CPUs
		if err != nil {
			return u, err
		}
		now := usageOf(status.PID)

		for _, health := range status.BackupHealth {
			switch {
			case health.Schedule != control.OffsiteSchedule:
			case slices.ContainsFunc(health.Alarms, isFailure):
				return u, fmt.Errorf("the schedule has alarms: %v", health.Alarms)
			case health.LastSuccess.After(w.last):
				w.last = health.LastSuccess
				u.seconds = health.Duration.Seconds()
				u.cpu = now.cpu - cpuBefore
				u.uploaded = float64(health.Uploaded) / mebibyte
				return u, nil
			}
		}
		if cpuBefore == 0 || status.Backup == nil || status.Backup.Uploader == "" {
			cpuBefore = now.cpu
		}

		for range 10 {
			if !pace.Sleep(ctx, sampleInterval) {
				return u, ctx.Err()
			}
			now = usageOf(status.PID)
			u.memory = max(u.memory, now.memory-w.idle)
			u.temporary = max(u.temporary, now.temporary)
		}
	}
}

// isFailure ignores that a backup takes longer than the benchmark's interval.
func isFailure(alarm control.BackupAlarm) bool { return alarm.Reason != control.BackupOverdue }

// resticBackup returns the usage of a backup by restic.
func resticBackup(ctx context.Context, repository, volume string) (u backupUsage, _ error) {
	before := sizeOfTree(repository)
	cmd := exec.CommandContext(ctx, "restic", resticArgs(repository, "backup", volume)...)
	var output bytes.Buffer
	cmd.Stderr = &output
	took, err := entrant{run: func(ctx context.Context) error {
		if err := cmd.Start(); err != nil {
			return err
		}
		running, stop := context.WithCancel(ctx)
		var sampler sync.WaitGroup
		sampler.Go(func() {
			for pace.Sleep(running, sampleInterval) {
				u.memory = max(u.memory, usageOf(cmd.Process.Pid).memory)
			}
		})
		defer sampler.Wait()
		defer stop()
		return cmd.Wait()
	}}.lap(ctx)
	if err != nil {
		return u, fmt.Errorf("restic backup: %w: %s", err, &output)
	}

	u.seconds = took.Seconds()
	u.cpu = (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	u.uploaded = float64(sizeOfTree(repository)-before) / mebibyte
	return u, nil
}
