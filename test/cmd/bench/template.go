package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/test/lib/cluster"
)

const (
	templateRounds = 3
	templateCopies = 10
)

var templateMethod = fmt.Sprintf("The template has %d CRDs of %d fields, a webhook, %d pods with readiness probes, and a volume of 10 MiB. Each time runs from `proa up` until all pods are\n"+
	"Ready with new containers and the webhook has responded, and is the median of %d rounds. The fresh install imports the image from a file and runs `kubectl apply`.",
	templateCRDs, templateFields, templatePods, templateRounds)

// templateBench compares copies of a prepared cluster with preparing another.
type templateBench struct {
	dir, archive, manifest string
	pods                   int
	containers             []string // IDs in the template, which a copy's status must not have
}

func (b *bench) newTemplateBench(ctx context.Context, pods int) (t *templateBench, err error) {
	t = &templateBench{dir: filepath.Dir(b.cluster.Data), pods: pods}
	if t.archive, err = writeTemplateImage(ctx, t.dir); err != nil {
		return nil, err
	}
	t.manifest, err = templateManifest(pods)
	return t, err
}

func (b *bench) templates(ctx context.Context, o options) (results []Result, err error) {
	t, err := b.newTemplateBench(ctx, templatePods)
	if err != nil {
		return nil, err
	}
	_, err = t.withClusters(ctx, 1, func(ctx context.Context, base *cluster.Cluster) (err error) {
		if err := t.install(ctx, base); err != nil {
			return err
		}
		if t.containers, err = t.check(ctx, base); err == nil {
			results, err = t.compare(ctx, base, o.quick)
		}
		return err
	})
	return results, err
}

func (t *templateBench) compare(ctx context.Context, base *cluster.Cluster, quick bool) (results []Result, err error) {
	median := func(rounds, clusters int, start func(context.Context, *cluster.Cluster) error) float64 {
		seconds := make([]float64, rounds)
		for i := 0; i < rounds && err == nil; i++ {
			seconds[i], err = t.withClusters(ctx, clusters, start)
		}
		return quantile(seconds, 0.5)
	}
	fresh := median(templateRounds, 1, t.install)
	running := median(templateRounds, 1, t.copyOf(base))
	ephemeral := median(templateRounds, 1, t.copyOf(base, "--ephemeral"))
	if !quick {
		many := median(1, templateCopies, t.copyOf(base, "--ephemeral"))
		results = []Result{{Name: fmt.Sprintf("%d concurrent ephemeral copies (one round)", templateCopies), Value: many, Unit: "s"}}
	}
	err = errors.Join(err, base.Down(ctx, false))
	stopped := median(templateRounds, 1, t.copyOf(base))
	if err != nil {
		return nil, err
	}
	return append([]Result{
		{Name: "fresh install", Value: fresh, Unit: "s"},
		atMost("copy of a running cluster", running, "s", 3),
		atMost("copy of a stopped cluster", stopped, "s", 3),
		atMost("ephemeral copy", ephemeral, "s", 3),
		{Name: "copy of a running cluster / fresh install", Value: running / fresh, Unit: "×"},
	}, results...), nil
}

// withClusters measures how long f takes for n new clusters concurrently, and purges them.
func (t *templateBench) withClusters(ctx context.Context, n int, f func(context.Context, *cluster.Cluster) error) (seconds float64, err error) {
	clusters := make([]*cluster.Cluster, n)
	for i := range clusters {
		dir, err := os.MkdirTemp(t.dir, "template-")
		if err != nil {
			return 0, err
		}
		if clusters[i], err = cluster.New(dir); err != nil {
			return 0, err
		}
	}
	forAll := func(ctx context.Context, f func(context.Context, *cluster.Cluster) error) error {
		var g errgroup.Group
		for _, c := range clusters {
			g.Go(func() error { return f(ctx, c) })
		}
		return g.Wait()
	}
	began := time.Now()
	err = forAll(ctx, f)
	seconds = time.Since(began).Seconds()
	return seconds, errors.Join(err, forAll(context.WithoutCancel(ctx), func(ctx context.Context, c *cluster.Cluster) error { return c.Down(ctx, true) }))
}

func (t *templateBench) install(ctx context.Context, c *cluster.Cluster) error {
	if err := c.Up(ctx); err != nil {
		return err
	}
	if _, err := c.Proa(ctx, "image", "import", t.archive); err != nil {
		return err
	}
	if _, err := c.Apply(ctx, t.manifest); err != nil {
		return err
	}
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		if _, err := t.check(ctx, c); err == nil || ctx.Err() != nil || time.Since(began) > 2*time.Minute {
			return err
		}
	}
}

// copyOf does not poll, because `proa up --from` waits for the pods.
func (t *templateBench) copyOf(base *cluster.Cluster, flags ...string) func(context.Context, *cluster.Cluster) error {
	return func(ctx context.Context, c *cluster.Cluster) error {
		c.ImageCache = base.ImageCache
		_, err := c.Proa(ctx, slices.Concat([]string{"up", "--from", base.Data}, flags, cluster.EvictForMemory, c.Args)...)
		if err == nil {
			_, err = t.check(ctx, c)
		}
		return err
	}
}

// check returns the cluster's containers, or an error unless all are ready and the webhook denies a custom resource.
func (t *templateBench) check(ctx context.Context, c *cluster.Cluster) (containers []string, err error) {
	client, err := c.Client()
	if err != nil {
		return nil, err
	}
	pods, err := client.CoreV1().Pods("default").List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for _, pod := range pods.Items {
		for _, s := range pod.Status.ContainerStatuses {
			if s.Ready && !slices.Contains(t.containers, s.ContainerID) {
				containers = append(containers, s.ContainerID)
			}
		}
	}
	if len(containers) != t.pods {
		return nil, fmt.Errorf("%d of %d pods are Ready in %s", len(containers), t.pods, c.Data)
	}
	response, _ := client.Discovery().RESTClient().Post().AbsPath("/apis/bench.example.org/v1/namespaces/default/kind0s").
		Body([]byte(`{"apiVersion": "bench.example.org/v1", "kind": "Kind0", "metadata": {"name": "a"}}`)).DoRaw(ctx)
	if !strings.Contains(string(response), "denied the request") {
		return nil, fmt.Errorf("the webhook did not deny the request: %s", response)
	}
	return containers, nil
}
