package node

import (
	"context"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/journal"
	"github.com/proa-project/proa/internal/node/loop"
	"github.com/proa-project/proa/internal/node/observe"
	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/node/podstatus"
	"github.com/proa-project/proa/internal/node/podstop"
)

// reportTimeout limits the wait for the API server to receive the statuses of the pods that StopPods has ended.
const reportTimeout = 5 * time.Second

// StopPods ends Run for good, and then stops the node's pods. It reports only those that have ended as a result,
// such as the pods of Jobs. The others start again with the next agent; package withdraw deals with their endpoints.
func (a *Agent) StopPods(ctx context.Context, o podstop.Options) error {
	a.halt()
	a.active.Lock()
	defer a.active.Unlock()

	known := a.cfg.podsWithDirectory()
	for _, pod := range a.Pods() { // the journal is incomplete on a full disk
		known[pod.UID] = pod
	}
	node := podstop.Node{Runtime: a.cfg.Runtime, Journal: a.journal, Pods: known, HTTP: hookClient(nil), Log: a.cfg.Log}
	if !a.running() {
		return podstop.Run(ctx, node, o)
	}

	// On a full disk, the journal does not record which containers were interrupted.
	var decided sync.Map
	node.Decided = func(entry journal.Entry) { decided.Store(entry.UID, entry) }
	node.AwaitStarts = a.loop.AwaitStarts
	var cancelled sync.WaitGroup
	cancelled.Go(a.loop.Stop)
	err := podstop.Run(ctx, node, o)
	if err == nil {
		entries := map[types.UID]journal.Entry{}
		for uid, entry := range decided.Range {
			entries[uid.(types.UID)] = entry.(journal.Entry)
		}
		err = a.reportEnded(ctx, entries)
	}
	cancelled.Wait()
	for _, stall := range a.loop.Stalls() {
		node.GiveUp(o, stall)
	}
	return err
}

// reportEnded sends the final status of each pod that the next agent would end. That agent may never start, and the
// cluster would then repeat the work of a pod that has succeeded.
func (a *Agent) reportEnded(ctx context.Context, entries map[types.UID]journal.Entry) error {
	ctx, cancel := context.WithTimeout(ctx, observe.Patience+reportTimeout)
	statuses := loop.NewStatusManager(ctx, a.cfg.Client, a.cfg.Clock, a.cfg.Log)
	defer statuses.Wait()
	defer cancel()

	seen, err := a.observer.All(ctx)
	if err != nil {
		return err
	}
	now := a.cfg.Clock.Now()
	all := a.podsInAPI()
	for _, pod := range all {
		entry, saved := entries[pod.UID]
		// A pod's devices are released by the next agent, and the pod ends only then.
		if !saved || podlife.HasClaims(pod) || seen[pod.UID].Unanswered {
			continue
		}
		observed := podlife.Observed{
			Known: true, Sandboxes: seen[pod.UID].Sandboxes, Instances: seen[pod.UID].Instances, Claims: podlife.Absent,
		}
		entry.Memory = podlife.Decide(podlife.Input{Pod: pod, Observed: observed, Memory: entry.Memory, Policy: a.cfg.Policy, Now: now}).Memory
		if entry.Memory.Terminal == nil || entry.Memory.Terminal.Phase == pod.Status.Phase {
			continue
		}
		if _, err := a.journal.Save(entry); err != nil {
			a.cfg.Log.Warn("Failed to save pod state to the journal", pods.LogAttr(pod), "err", err)
		}
		statuses.Set(pod, podstatus.Generate(podstatus.Input{
			Pod: podlife.AllocatedPod(pod, entry.Memory), Previous: pod.Status, Observed: observed, Memory: entry.Memory,
			HostIPs: a.cfg.HostIPs(), Runtime: a.runtimeName, Now: now,
		}), false)
	}

	for _, pod := range all {
		if err := statuses.Flush(ctx, pod.UID); err != nil {
			a.cfg.Log.Warn("Timed out sending a pod's final status", pods.LogAttr(pod), "err", err)
		}
	}
	return nil
}

// Remains is what is left of a node whose process has exited.
type Remains struct {
	DataDir string
	Runtime cri.Runtime
	// Dial connects to a pod from the node's network namespace. It may be nil if that is the caller's.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	Log  *slog.Logger
}

// StopPods is like Agent.StopPods, but leaves all statuses to the next agent.
func (r Remains) StopPods(ctx context.Context, o podstop.Options) error {
	cfg := Config{DataDir: r.DataDir}
	saved, err := journal.Open(cfg.journalDir())
	if err != nil {
		return err
	}
	node := podstop.Node{Runtime: r.Runtime, Journal: saved, Pods: cfg.podsWithDirectory(), HTTP: hookClient(r.Dial), Log: r.Log}
	return podstop.Run(ctx, node, o)
}

// podsWithDirectory returns an empty Pod for each one that has a directory.
func (c *Config) podsWithDirectory() map[types.UID]*v1.Pod {
	known := map[types.UID]*v1.Pod{}
	dirs, _ := os.ReadDir(c.podsDir()) // they only supplement the journal
	for _, dir := range dirs {
		known[types.UID(dir.Name())] = &v1.Pod{}
	}
	return known
}
