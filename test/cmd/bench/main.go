// Command bench measures a cluster of the built binary and prints each result alongside its goal or another system's
// result: a table on standard error, JSON on standard output.
//
//	go run ./test/cmd/bench [-rounds 30] [-bursts 30,100] [-only pods,memory] [-page FILE] [-profiles DIR] [-against BINARY]
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/test/lib/cluster"
)

type options struct {
	rounds   int
	bursts   []int
	only     []string // names of parts; none = all
	page     string   // file to write the report to, as Markdown
	profiles string   // directory for CPU profiles of the server
	nodes    int      // simulated nodes
	pods     int      // pods on them
	imageMiB int      // unpacked size of the large image
	quick    bool     // shorten the template and kubernetes parts
	against  string   // another release's binary to compare with
	pairs    int      // runs of each binary in that comparison
}

func main() {
	var o options
	var bursts, only string
	flag.IntVar(&o.rounds, "rounds", 30, "number of pods to start sequentially")
	flag.StringVar(&bursts, "bursts", "30,100", "comma-separated numbers of pods to create concurrently")
	flag.StringVar(&only, "only", "", "comma-separated parts to run, from "+strings.Join(partNames(), ",")+" (default all)")
	flag.StringVar(&o.page, "page", "", "also write the report to this file, as Markdown")
	flag.StringVar(&o.profiles, "profiles", "", "write a CPU profile of the server for each part to this directory")
	flag.IntVar(&o.nodes, "nodes", 1000, "number of simulated nodes in the scale and workloads parts")
	flag.IntVar(&o.pods, "pods", 3000, "number of pods on the simulated nodes")
	flag.IntVar(&o.imageMiB, "image-mib", 960, "unpacked size of the large image in MiB")
	flag.BoolVar(&o.quick, "quick", false, "skip the concurrent copies in the template part, "+
		"and two rounds of the kubernetes part's e2e steps")
	flag.StringVar(&o.against, "against", "", "path to another release's binary to compare with, in alternating runs")
	flag.IntVar(&o.pairs, "pairs", 3, "number of runs of each binary with -against")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := o.parse(bursts, only); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(2)
	}
	if o.against != "" {
		if err := compare(ctx, o, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "bench:", err)
			os.Exit(1)
		}
		return
	}
	report := Report{Date: time.Now().UTC().Format(time.RFC3339), Commit: commit(ctx), Machine: machine(), Command: commandLine(), nodes: o.nodes}
	var err error
	report.Results, err = run(ctx, o)
	// Print the partial results even after a failure.
	e := json.NewEncoder(os.Stdout)
	e.SetIndent("", "  ")
	_ = e.Encode(report)
	report.table(os.Stderr)
	if err == nil && o.page != "" {
		err = report.writePage(o.page)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// commandLine returns the command that repeats this measurement.
func commandLine() string {
	line := "go run ./test/cmd/bench"
	flag.Visit(func(f *flag.Flag) {
		if f.Name != "page" {
			line += fmt.Sprintf(" -%s=%s", f.Name, f.Value)
		}
	})
	return line
}

func (o *options) parse(bursts, only string) error {
	for n := range strings.FieldsFuncSeq(bursts, isComma) {
		count, err := strconv.Atoi(n)
		if err != nil {
			return fmt.Errorf("-bursts: %w", err)
		}
		o.bursts = append(o.bursts, count)
	}
	for name := range strings.FieldsFuncSeq(only, isComma) {
		if !slices.Contains(partNames(), name) {
			return fmt.Errorf("-only: unknown part %q; valid parts are %s", name, strings.Join(partNames(), ", "))
		}
		o.only = append(o.only, name)
	}
	if o.page != "" && os.Getenv("KUBERNETES_BIN") != "" {
		return errors.New("-page can't be combined with KUBERNETES_BIN, because the page names upstream's version")
	}
	return o.checkAgainst()
}

func isComma(r rune) bool { return r == ',' }

// part is a group of benchmarks that run together, in order.
type part struct {
	name      string
	measure   func(context.Context, *bench, options) ([]Result, error)
	onRequest bool // only if -only names it
	fresh     bool // it starts with an empty cluster in a new process, because earlier parts enlarge the heap
}

var parts = []part{
	{name: "memory", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.memory(ctx) }},
	{name: "observe", measure: observeOverhead}, // before the first pod
	{name: "pods", measure: func(ctx context.Context, b *bench, o options) ([]Result, error) { return b.oneByOne(ctx, o.rounds) }},
	{name: "idle", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.idle(ctx) }},
	{name: "delete", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.deletions(ctx) }},
	{name: "perpod", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.memoryPerPod(ctx) }},
	{name: "creates", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.creates(ctx) }},
	{name: "burst", measure: func(ctx context.Context, b *bench, o options) ([]Result, error) { return b.allBursts(ctx, o.bursts) }},
	{name: "podman", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.compareWithPodman(ctx) }},
	{name: "containerd", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.compareWithContainerd(ctx) }},
	{name: "kube-apiserver", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.compareWithOfficial(ctx) }, onRequest: true},
	{name: "network", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.compareWithKubeProxy(ctx) }},
	// The next parts enlarge the heap, so they follow the comparisons of memory.
	{name: "backup", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.backups(ctx) }},
	{name: "schedule", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.schedules(ctx) }},
	{
		name: "schedule-large", onRequest: true,
		measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.largeSchedules(ctx) },
	},
	{name: "move", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.moves(ctx) }},
	{name: "claims", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.claimGrowth(ctx) }},
	{name: "images", measure: func(ctx context.Context, b *bench, o options) ([]Result, error) { return b.images(ctx, o) }},
	{name: "tools", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.tools(ctx) }},
	{name: "growth", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.growth(ctx) }},
	{name: "nodes", measure: localNodes},
	{name: "failover", measure: failover},
	{name: "driver", measure: driverStarts},
	{name: "push", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.pushes(ctx) }},
	{name: "pull", measure: pullLimits, onRequest: true},
	{name: "cache", measure: func(ctx context.Context, b *bench, o options) ([]Result, error) { return b.cachedPods(ctx, o) }, onRequest: true},
	{name: "template", measure: func(ctx context.Context, b *bench, o options) ([]Result, error) { return b.templates(ctx, o) }, onRequest: true},
	{name: "copy", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.copyCPU(ctx) }, onRequest: true},
	{
		name: "churn", onRequest: true, fresh: true,
		measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.churn(ctx) },
	},
	{name: "density", measure: func(ctx context.Context, b *bench, _ options) ([]Result, error) { return b.density(ctx) }, onRequest: true},
	{name: "why", measure: diagnoses, onRequest: true},
	{name: "workloads", measure: largeCluster, onRequest: true},
}

func partNames() []string {
	names := []string{"kubernetes", "scale", "start"}
	for _, p := range parts {
		names = append(names, p.name)
	}
	return names
}

func (o options) wants(name string) bool { return len(o.only) == 0 || slices.Contains(o.only, name) }

func run(ctx context.Context, o options) (results []Result, err error) {
	if err := evictBinary(); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "proa-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if o.wants("kubernetes") {
		if results, err = compareWithKubernetes(ctx, dir, o); err != nil || len(o.only) == 1 {
			return results, err
		}
	}
	if slices.Contains(o.only, "scale") {
		more, err := compareAtScale(ctx, dir, o)
		results = append(results, more...)
		if err != nil || len(o.only) == 1 {
			return results, err
		}
	}

	c, err := cluster.New(dir)
	if err != nil {
		return results, err
	}
	defer func() {
		if downErr := c.Down(context.WithoutCancel(ctx), true); err == nil {
			err = downErr
		}
	}()
	if slices.Contains(o.only, "workloads") {
		c.Args = append(c.Args, "--cluster-cidr", scaleRange)
	}
	if slices.Contains(o.only, "density") {
		c.Args = append(c.Args, "--max-pods", fmt.Sprint(density))
	}
	starts, err := measureStarts(ctx, c, o.wants("start"))
	if err != nil {
		return results, err
	}

	more, err := runParts(ctx, c, dir, o)
	return slices.Concat(results, starts, more), err
}

// runParts runs the selected parts on a cluster that has just started.
func runParts(ctx context.Context, c *cluster.Cluster, dir string, o options) (results []Result, err error) {
	var b *bench
	stopWatch := func() {}
	defer func() { stopWatch() }()
	for _, p := range parts {
		if !o.wants(p.name) || p.onRequest && len(o.only) == 0 {
			continue
		}
		if p.fresh && b != nil {
			stopWatch()
			b = nil
			if err := renew(ctx, c); err != nil {
				return results, err
			}
		}
		if b == nil {
			if b, stopWatch, err = openBench(ctx, c, dir); err != nil {
				return results, err
			}
		}

		stop, err := b.profile(ctx, o.profiles, p.name)
		if err != nil {
			return results, err
		}
		more, err := p.measure(ctx, b, o)
		for _, f := range more {
			f.Part = p.name
			results = append(results, f)
		}
		if err = errors.Join(err, stop()); err != nil {
			return results, fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return results, nil
}

// openBench imports the image and watches the pods until stopWatch is called, which is never nil.
func openBench(ctx context.Context, c *cluster.Cluster, dir string) (b *bench, stopWatch func(), err error) {
	watching, stopWatch := context.WithCancel(context.WithoutCancel(ctx)) // it must observe deletions after an interrupt
	if err = importImage(ctx, c, dir); err == nil {
		b, err = newBench(watching, c)
	}
	return b, stopWatch, err
}

// renew replaces the cluster with an empty one, whose memory does not depend on what earlier commands have read of the binary.
func renew(ctx context.Context, c *cluster.Cluster) error {
	return errors.Join(c.Down(ctx, true), evictBinary(), c.Up(ctx))
}

// measureStarts starts the cluster and leaves it running. If wanted, it returns the median wall times of the whole
// `proa up` command.
func measureStarts(ctx context.Context, c *cluster.Cluster, wanted bool) ([]Result, error) {
	if err := c.Up(ctx); err != nil || !wanted {
		return nil, err
	}
	restart := func(took *[]float64, purge bool) error {
		if err := c.Down(ctx, purge); err != nil {
			return err
		}
		return timed(took, func() error { return c.Up(ctx) })
	}
	var empty, warm []float64
	for range 5 {
		if err := errors.Join(restart(&empty, true), restart(&warm, false)); err != nil {
			return nil, err
		}
	}

	if err := renew(ctx, c); err != nil { // idle memory is measured next
		return nil, err
	}
	return []Result{
		atMost(startRow, quantile(empty, 0.5)/1000, "s", 0.3),
		atMost("restart to node Ready", quantile(warm, 0.5)/1000, "s", 0.3),
	}, nil
}

const (
	image        = "proa.test/busybox:bench"
	imageArchive = "busybox.tar"
)

func importImage(ctx context.Context, c *cluster.Cluster, dir string) error {
	path, err := writeImage(dir)
	if err != nil {
		return err
	}
	_, err = c.Proa(ctx, "image", "import", path)
	return err
}

// writeImage writes the archive of the benchmark's image into a directory.
func writeImage(dir string) (path string, err error) {
	built, err := imagetest.Busybox()
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, imageArchive)
	return path, writeArchive(built, image, path)
}

func writeArchive(built *imagetest.Built, name, path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(built.WriteOCIArchive(f, name), f.Close())
}
