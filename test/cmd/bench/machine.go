package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/test/lib/cluster"
)

// processes returns the PIDs of the cluster's own processes by name, excluding workloads: the server, the keeper and
// the pause processes.
func (b *bench) processes() map[string][]int {
	found := map[string][]int{"proa": {b.status.PID}, "keeper": {b.status.KeeperPID}}
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range stats {
		data, err := os.ReadFile(path)
		if err != nil {
			continue
		}
		var pid, parent int
		_, after, _ := strings.Cut(string(data), ") ")
		_, _ = fmt.Sscan(filepath.Base(filepath.Dir(path)), &pid)
		_, _ = fmt.Sscanf(after, "%c %d", new(rune), &parent)
		if comm := between(string(data), "(", ")"); parent == b.status.KeeperPID && comm == "pause" {
			found["pause"] = append(found["pause"], pid)
		}
	}
	return found
}

func between(s, open, shut string) string {
	_, s, _ = strings.Cut(s, open)
	s, _, _ = strings.Cut(s, shut)
	return s
}

// sizes of a process's resident memory, in MiB of PSS.
type sizes struct{ all, anonymous, file float64 }

// pssOf returns the PSS of a process, or zero if it has exited.
func pssOf(pid string) (s sizes) {
	data, _ := os.ReadFile(filepath.Join("/proc", pid, "smaps_rollup"))
	for line := range strings.Lines(string(data)) {
		var kib float64
		for field, into := range map[string]*float64{"Pss": &s.all, "Pss_Anon": &s.anonymous, "Pss_File": &s.file} {
			if n, _ := fmt.Sscanf(line, field+": %f kB", &kib); n == 1 {
				*into = kib / 1024
			}
		}
	}
	return s
}

// evictBinary evicts proa from the page cache. A page fault also maps the cached pages around it, so the PSS of a binary
// that was just built or read can be 50 MiB higher.
func evictBinary() error {
	path, err := cluster.Binary()
	if err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)); err != nil {
		return fmt.Errorf("evict %s from the page cache: %w", path, err)
	}
	return nil
}

// pss returns the PSS of the cluster's processes, in total and by name.
func (b *bench) pss() (total float64, by map[string]sizes) {
	by = map[string]sizes{}
	for name, pids := range b.processes() {
		for _, pid := range pids {
			p, sum := pssOf(strconv.Itoa(pid)), by[name]
			by[name] = sizes{sum.all + p.all, sum.anonymous + p.anonymous, sum.file + p.file}
		}
	}
	for _, s := range by {
		total += s.all
	}
	return total, by
}

// pssOfRuntime returns the PSS in MiB of the processes whose command lines contain executable and dir, plus that of
// their children named pause, which hold the pods' namespaces.
func pssOfRuntime(executable, dir, pause string) float64 {
	monitors := map[string]bool{}
	var total float64
	commands, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range commands {
		if line, err := os.ReadFile(path); err == nil && strings.Contains(string(line), executable) && strings.Contains(string(line), dir) {
			pid := filepath.Base(filepath.Dir(path))
			monitors[pid] = true
			total += pssOf(pid).all
		}
	}
	for _, path := range commands {
		pid := filepath.Base(filepath.Dir(path))
		stat, _ := os.ReadFile(filepath.Join("/proc", pid, "stat"))
		_, after, _ := strings.Cut(string(stat), ") ")
		if fields := strings.Fields(after); len(fields) > 1 && monitors[fields[1]] && between(string(stat), "(", ")") == pause {
			total += pssOf(pid).all
		}
	}
	return total
}

// settle is how long memory usage takes to settle after the last work, until its garbage is collected.
const settle = 15 * time.Second

func (b *bench) memory(context.Context) ([]Result, error) {
	time.Sleep(settle)
	total, by := b.pss()
	return []Result{
		atMost(memoryRow, total, "MiB", 80),
		{Name: "idle memory of the server (PSS)", Value: by["proa"].all, Unit: "MiB"},
		partOf(Result{Name: "anonymous", Value: by["proa"].anonymous, Unit: "MiB"}),
		partOf(Result{Name: "file-backed", Value: by["proa"].file, Unit: "MiB"}),
		{Name: "idle memory of the keeper (PSS)", Value: by["keeper"].all, Unit: "MiB"},
	}, nil
}

// memoryPerPod measures the memory per pod against a node without pods, shortly after all are Ready. It excludes the
// binaries' pages, which the server releases on its own schedule.
func (b *bench) memoryPerPod(ctx context.Context) ([]Result, error) {
	const pods = 30
	anonymous := func() (total float64) {
		time.Sleep(settle)
		_, by := b.pss()
		for _, s := range by {
			total += s.anonymous
		}
		return total
	}
	before := anonymous()
	names, _, err := b.runPods(ctx, pods)
	if err != nil {
		return nil, err
	}
	after := anonymous()
	if _, err := b.delete(ctx, names...); err != nil {
		return nil, err
	}
	return []Result{atMost("memory overhead per pod (PSS)", (after-before)/pods, "MiB", 0.3)}, nil
}

// idle measures the CPU time of a node whose pods do nothing.
func (b *bench) idle(ctx context.Context) ([]Result, error) {
	const pods, window = 10, 2 * time.Minute // long enough for at least one garbage collection
	names, _, err := b.runPods(ctx, pods)
	if err != nil {
		return nil, err
	}
	time.Sleep(settle)
	before := b.cpu()
	time.Sleep(window)
	share := b.cpu().since(before).all().Seconds() / window.Seconds()
	_, err = b.delete(ctx, names...)
	return []Result{atMost(fmt.Sprintf("idle CPU with %d pods", pods), share*100, "% of a core", 0.5)}, err
}

// churn measures how much memory is retained after many pods are created and deleted.
func (b *bench) churn(ctx context.Context) ([]Result, error) {
	const rounds, pods, rest = 18, 100, 15 * time.Minute // long enough for every informer to restart its watch
	time.Sleep(settle)
	before, _ := b.pss()
	for range rounds {
		if _, err := b.burst(ctx, pods); err != nil {
			return nil, err
		}
	}
	time.Sleep(rest)
	after, by := b.pss()
	if by["proa"].all == 0 || by["keeper"].all == 0 {
		return nil, errors.New("the server or the keeper has exited")
	}
	name := fmt.Sprintf("memory %.0f minutes after %d pods were created and deleted (PSS)", rest.Minutes(), rounds*pods)
	return []Result{atMost(name, after/before, "× before", 1.4)}, nil
}

// spent is CPU time used so far.
type spent struct{ server, keeper, children time.Duration }

func (s spent) all() time.Duration { return s.server + s.keeper + s.children }

func (s spent) since(before spent) spent {
	return spent{s.server - before.server, s.keeper - before.keeper, s.children - before.children}
}

// cpu returns the CPU time of the server, the keeper and their reaped children, which are mostly the processes that
// become containers.
func (b *bench) cpu() (s spent) {
	var children [2]time.Duration
	s.server, children[0] = cpuOf(b.status.PID)
	s.keeper, children[1] = cpuOf(b.status.KeeperPID)
	s.children = children[0] + children[1]
	return s
}

// cpuOf returns the CPU time of a process and of its reaped children (proc_pid_stat(5)).
func cpuOf(pid int) (own, children time.Duration) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, 0
	}
	_, after, _ := strings.Cut(string(data), ") ")
	fields := strings.Fields(after)
	ticks := func(field int) time.Duration {
		n, _ := strconv.ParseInt(fields[field], 10, 64)
		return time.Duration(n) * 10 * time.Millisecond // USER_HZ is 100 on every Linux that Go runs on
	}
	return ticks(11) + ticks(12), ticks(13) + ticks(14) // utime, stime, cutime, cstime
}
