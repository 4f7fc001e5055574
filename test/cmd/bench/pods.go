package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/test/lib/cluster"
)

// patience is the timeout of every wait in the benchmark.
const patience = 2 * time.Minute

// bench drives one cluster and observes its pods through a dedicated watch.
type bench struct {
	cluster *cluster.Cluster
	client  kubernetes.Interface
	status  control.Status

	registry *pullRegistry // started on first use

	mu    sync.Mutex
	ready map[string]time.Time // by name
	gone  map[string]time.Time
	bell  chan struct{} // signaled without blocking on each change
	next  atomic.Int64
}

func newBench(ctx context.Context, c *cluster.Cluster) (*bench, error) {
	client, err := c.Client()
	if err != nil {
		return nil, err
	}
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	b, err := watchPods(ctx, client)
	if err != nil {
		return nil, err
	}
	b.cluster, b.status = c, status
	return b, nil
}

// watchPods returns a bench that can only use the API, and so works with any cluster.
func watchPods(ctx context.Context, client kubernetes.Interface) (*bench, error) {
	b := &bench{client: client, ready: map[string]time.Time{}, gone: map[string]time.Time{}, bell: make(chan struct{}, 1)}
	factory := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(metav1.NamespaceDefault))
	informer := factory.Core().V1().Pods().Informer()
	_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		UpdateFunc: func(_, o any) { b.saw(o) },
		DeleteFunc: func(o any) {
			if p, ok := o.(*v1.Pod); ok {
				b.note(b.gone, p.Name)
			}
		},
	})
	if err != nil {
		return nil, err
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	return b, nil
}

func (b *bench) saw(o any) {
	for _, c := range o.(*v1.Pod).Status.Conditions {
		if c.Type == v1.PodReady && c.Status == v1.ConditionTrue {
			b.note(b.ready, o.(*v1.Pod).Name)
		}
	}
}

func (b *bench) note(in map[string]time.Time, name string) {
	b.mu.Lock()
	if _, known := in[name]; !known {
		in[name] = time.Now()
	}
	b.mu.Unlock()
	select {
	case b.bell <- struct{}{}:
	default:
	}
}

// await waits until all the named pods appear in the map, and returns the latest of their times.
func (b *bench) await(ctx context.Context, in map[string]time.Time, names ...string) (last time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		missing := ""
		b.mu.Lock()
		for _, n := range names {
			at, ok := in[n]
			if !ok {
				missing = n
			}
			if at.After(last) {
				last = at
			}
		}
		b.mu.Unlock()
		if missing == "" {
			return last, nil
		}
		select {
		case <-b.bell:
		case <-ctx.Done():
			return last, fmt.Errorf("pod %s: %w", missing, ctx.Err())
		}
	}
}

// create creates a pod that sleeps. A stubborn one ignores SIGTERM.
func (b *bench) create(ctx context.Context, stubborn bool) (name string, err error) {
	if stubborn {
		return b.createCommand(ctx, "sh", "-c", "trap '' TERM; while :; do sleep 3600; done")
	}
	return b.createCommand(ctx, "sleep", "3600")
}

func (b *bench) createCommand(ctx context.Context, command ...string) (name string, err error) {
	name = fmt.Sprintf("bench-%d", b.next.Add(1))
	grace := int64(1)
	pod := &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: v1.PodSpec{
			TerminationGracePeriodSeconds: &grace,
			Containers:                    []v1.Container{{Name: "c", Image: image, ImagePullPolicy: v1.PullNever, Command: command}},
		},
	}
	_, err = b.client.CoreV1().Pods(metav1.NamespaceDefault).Create(ctx, pod, metav1.CreateOptions{})
	return name, err
}

func (b *bench) delete(ctx context.Context, names ...string) (last time.Time, err error) {
	for _, n := range names {
		err := b.client.CoreV1().Pods(metav1.NamespaceDefault).Delete(ctx, n, metav1.DeleteOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			return last, err
		}
	}
	return b.await(ctx, b.gone, names...)
}

func (b *bench) oneByOne(ctx context.Context, rounds int) ([]Result, error) {
	before := b.cpu()
	var took []float64
	for range rounds {
		began := time.Now()
		name, err := b.create(ctx, false)
		if err != nil {
			return nil, err
		}
		at, err := b.await(ctx, b.ready, name)
		if err != nil {
			return nil, err
		}
		took = append(took, at.Sub(began).Seconds()*1000)
		if _, err := b.delete(ctx, name); err != nil {
			return nil, err
		}
	}
	spent := b.cpu().since(before)
	each := func(d time.Duration) float64 { return d.Seconds() * 1000 / float64(rounds) }
	return []Result{
		atMost(podRow, quantile(took, 0.5), "ms", 20),
		atMost("create → Ready, p99", quantile(took, 0.99), "ms", 50),
		atMost("CPU to start and stop a pod", each(spent.all()), "ms", 40),
		partOf(Result{Name: "server", Value: each(spent.server), Unit: "ms"}),
		partOf(Result{Name: "keeper", Value: each(spent.keeper), Unit: "ms"}),
		partOf(Result{Name: "container setup", Value: each(spent.children), Unit: "ms"}),
	}, nil
}

func (b *bench) deletions(ctx context.Context) ([]Result, error) {
	var took []float64
	for range 5 {
		name, err := b.create(ctx, true)
		if err != nil {
			return nil, err
		}
		if _, err := b.await(ctx, b.ready, name); err != nil {
			return nil, err
		}
		time.Sleep(200 * time.Millisecond) // the shell has set its trap
		began := time.Now()
		at, err := b.delete(ctx, name)
		if err != nil {
			return nil, err
		}
		took = append(took, at.Sub(began).Seconds())
	}
	return []Result{atMost("delete → gone, grace 1 s, TERM ignored, p50", quantile(took, 0.5), "s", 1.1)}, nil
}

func (b *bench) allBursts(ctx context.Context, sizes []int) (results []Result, err error) {
	for _, n := range sizes {
		f, err := b.burst(ctx, n)
		if err != nil {
			return results, err
		}
		results = append(results, f)
	}
	return results, nil
}

// runPods creates pods that sleep, and returns when the last one was Ready.
func (b *bench) runPods(ctx context.Context, n int) (names []string, last time.Time, err error) {
	names = make([]string, n)
	for i := range names {
		if names[i], err = b.create(ctx, false); err != nil {
			return nil, last, err
		}
	}
	last, err = b.await(ctx, b.ready, names...)
	return names, last, err
}

func rateRow(pods int) string { return fmt.Sprintf("pods/s in a burst of %d", pods) }

func (b *bench) burst(ctx context.Context, n int) (Result, error) {
	began := time.Now()
	names, last, err := b.runPods(ctx, n)
	if err != nil {
		return Result{}, err
	}
	rate := float64(n) / last.Sub(began).Seconds()
	if _, err := b.delete(ctx, names...); err != nil {
		return Result{}, err
	}
	f := Result{Name: rateRow(n), Value: rate, Unit: "1/s"}
	if n == 100 {
		f = atLeast(f.Name, rate, "1/s", 80)
	}
	return f, nil
}

// quantile returns the nearest-rank quantile q of values.
func quantile(values []float64, q float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))]
}
