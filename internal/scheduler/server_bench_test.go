package scheduler_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kit/informer"
	"github.com/proa-project/proa/internal/kit/memory"
)

// BenchmarkBinding measures scheduler_perf's case SchedulingBasic the way scheduler_perf does: an API server
// with etcd stores pods and bindings, and clients create the pods in the meantime. The number of pods is -benchtime's.
func BenchmarkBinding(b *testing.B) {
	c := startWithNodes(b)
	c.runScheduler()
	bound := c.awaitBound(b, b.N)
	b.ResetTimer()
	inParallel(b.N, func(i int) { c.addPod(fmt.Sprint("p", i), "100m") })
	<-bound
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "pods/s")
}

// BenchmarkBacklog is like BenchmarkBinding, but all pods exist when the scheduler starts.
func BenchmarkBacklog(b *testing.B) {
	c := startWithNodes(b)
	bound := c.awaitBound(b, b.N)
	inParallel(b.N, func(i int) { c.addPod(fmt.Sprint("p", i), "100m") })
	b.ResetTimer()
	c.runScheduler()
	<-bound
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "pods/s")
}

// startWithNodes returns a cluster of 5,000 nodes whose scheduler does not run yet.
func startWithNodes(b *testing.B) cluster {
	b.Helper()
	c := startServer(b)
	go memory.Run(b.Context(), memory.DefaultPolicy()) // garbage is collected as in a server
	inParallel(5000, func(i int) {
		c.addNode(fmt.Sprint("n", i), "4", func(n *v1.Node) {
			n.Status.Allocatable[v1.ResourceMemory] = resource.MustParse("32Gi")
			n.Status.Allocatable[v1.ResourcePods] = resource.MustParse("110")
		})
	})
	return c
}

// inParallel calls f with all numbers below n, as 16 clients would.
func inParallel(n int, f func(i int)) {
	var next atomic.Int64
	var clients sync.WaitGroup
	for range 16 {
		clients.Go(func() {
			for i := next.Add(1); i <= int64(n); i = next.Add(1) {
				f(int(i - 1))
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
