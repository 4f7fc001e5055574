package scheduler_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/controlplane/scheduler"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/sys/memory"
)

// boundWorkloads are the cases of scheduler_perf that run against an API server with etcd. Run them with -benchtime 1x.
var boundWorkloads = []string{"SchedulingBasic", "SchedulingNodeAffinity", "SchedulingPodAffinity", "SchedulingPodAntiAffinity", "TopologySpreading", "PreemptionBasic"}

// BenchmarkBacklog measures how fast the scheduler places and binds pods that exist when it starts.
func BenchmarkBacklog(b *testing.B) {
	forEachWorkload(b, func(c cluster, pods []*v1.Pod, startTimer func()) {
		inParallel(pods, c.createPod)
		startTimer()
		c.runScheduler()
	})
}

// BenchmarkBinding is like BenchmarkBacklog, but clients create the pods in the meantime, as in scheduler_perf. That takes
// most of the CPU time.
func BenchmarkBinding(b *testing.B) {
	forEachWorkload(b, func(c cluster, pods []*v1.Pod, startTimer func()) {
		c.runScheduler()
		startTimer()
		inParallel(pods, c.createPod)
	})
}

// forEachWorkload calls begin with the measured pods of each workload, in a cluster that has its nodes and first pods and whose
// scheduler does not run yet. It reports the rate once all these pods are bound.
func forEachWorkload(b *testing.B, begin func(c cluster, pods []*v1.Pod, startTimer func())) {
	b.Helper()
	for _, name := range boundWorkloads {
		b.Run(name, func(b *testing.B) {
			c := startServer(b)
			go memory.Run(b.Context(), memory.DefaultPolicy()) // garbage is collected as in a server
			c.addHighPriority()
			nodes, first, measured := scheduler.PerfObjects(name)
			inParallel(nodes, c.createNode)
			for i, pod := range first {
				pod.Spec.NodeName = nodes[i%len(nodes)].Name
			}
			inParallel(first, c.createPod)
			bound := c.awaitBound(b, len(measured))
			begin(c, measured, func() {
				runtime.GC() // the garbage of the set-up
				b.ResetTimer()
			})
			<-bound
			b.ReportMetric(float64(len(measured))/b.Elapsed().Seconds(), "pods/s")
		})
	}
}

// inParallel calls f with all items, as 16 clients would.
func inParallel[T any](items []T, f func(T)) {
	var next atomic.Int64
	var clients sync.WaitGroup
	for range 16 {
		clients.Go(func() {
			for i := next.Add(1); i <= int64(len(items)); i = next.Add(1) {
				f(items[i-1])
			}
		})
	}
	clients.Wait()
}

// awaitBound returns a channel that is closed as soon as n more pods have a node.
func (c cluster) awaitBound(b *testing.B, n int) <-chan struct{} {
	b.Helper()
	all := make(chan struct{})
	bound := 0
	pods := informer.Pods(c.Server.Server.Informers()).Informer()
	_, err := pods.AddEventHandler(cache.ResourceEventHandlerFuncs{UpdateFunc: func(before, now any) {
		if before.(*v1.Pod).Spec.NodeName != "" || now.(*v1.Pod).Spec.NodeName == "" {
			return
		}
		if bound++; bound == n {
			close(all)
		}
	}})
	c.must(err)
	return all
}
