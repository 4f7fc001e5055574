package quiesce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	corelisters "k8s.io/client-go/listers/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/kube/execoutput"
	"github.com/proa-project/proa/internal/kube/velero"
	"github.com/proa-project/proa/internal/node/evict"
	"github.com/proa-project/proa/internal/node/probe"
)

// Config holds the dependencies of a Node.
type Config struct {
	// Limit is how long pods may stay frozen. With 0, they never are.
	Limit      time.Duration
	RunDir     string
	Thresholds []evict.Threshold

	// Users returns the pods that have each local volume mounted.
	Users func() (map[string][]types.UID, error)
	Pods  func() []*v1.Pod
	// PodsKnown reports whether the result of Pods is complete, which it is not right after a start.
	PodsKnown func() bool
	Claims    corelisters.PersistentVolumeClaimLister
	Volumes   corelisters.PersistentVolumeLister
	// Freezer returns the file that freezes a pod's cgroup, or "" if the pod has no cgroup.
	Freezer func(types.UID) (string, error)
	// HoldProbes delays the probes of pods until release is called.
	HoldProbes func([]types.UID) (release func())
	Executor   probe.Executor
	Log        *slog.Logger
}

// Node pauses the pods of a node for backups. Its methods implement backup.Pods, which documents them.
type Node struct {
	cfg Config
	// turn has an element while no backup is between Prepare and its end. Whoever takes that owns the journal.
	turn    chan struct{}
	journal journal

	started  time.Time
	stopping context.Context // ends when the pods are about to be stopped
	stop     func()
}

// New returns a Node, whose backups wait until Recover has been called.
func New(c Config) *Node {
	n := &Node{cfg: c, turn: make(chan struct{}, 1), started: time.Now()}
	n.stopping, n.stop = context.WithCancel(context.Background())
	return n
}

// Recover thaws the pods and runs the post hooks of a backup during which the previous process was killed.
func (n *Node) Recover(ctx context.Context) {
	var err error
	n.journal, err = loadJournal(n.cfg.RunDir)
	if err := errors.Join(err, thaw(n.journal.Frozen), n.finish(ctx)); err != nil {
		n.cfg.Log.Warn("Failed to resume pods after an interrupted backup", "err", err)
	}
}

// stopTimeout is how long post hooks may delay the stop of a node's pods.
const stopTimeout = 10 * time.Second

var errStopping = errors.New("the node is stopping")

// Stop must be called before the pods are stopped. It thaws them, so that they can react to their signals, and waits for
// the post hooks, because what a pre hook has done may outlast its container. Later backups fail.
func (n *Node) Stop(ctx context.Context) {
	n.stop()
	select {
	case <-n.turn:
	case <-ctx.Done():
	case <-time.After(stopTimeout):
	}
}

// StopRemains is like Stop, for a node whose process was killed.
func StopRemains(ctx context.Context, runDir string, executor probe.Executor, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	New(Config{RunDir: runDir, Pods: func() []*v1.Pod { return nil }, Executor: executor, Log: log}).Recover(ctx)
}

// untilStop returns a context that also ends with Stop.
func (n *Node) untilStop(ctx context.Context) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	if n.stopping.Err() != nil {
		cancel(errStopping)
	}
	unregister := context.AfterFunc(n.stopping, func() { cancel(errStopping) })
	return ctx, func() {
		unregister()
		cancel(nil)
	}
}

// syncTimeout is how long after its start a node waits for its pods. One that cannot reach a server never learns them.
const syncTimeout = 30 * time.Second

// KnownPods returns the pods, whose hooks and exclusions a backup right after a start would otherwise miss.
func (n *Node) KnownPods(ctx context.Context) []*v1.Pod {
	for !n.cfg.PodsKnown() && ctx.Err() == nil {
		if time.Since(n.started) > syncTimeout {
			n.cfg.Log.Warn("Backing up volumes without the hooks and exclusions of pods that are not known yet")
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	return n.cfg.Pods()
}

// Groups partitions the volumes that are in use.
func (n *Node) Groups(volumes []string) ([][]string, error) {
	users, err := n.cfg.Users()
	return groups(volumes, users), err
}

// Exclusions returns the excluded volumes, each with the reason.
func (n *Node) Exclusions() map[string]string {
	pods := n.KnownPods(n.stopping)
	claims, _ := n.cfg.Claims.List(labels.Everything()) // listers do not fail
	volumes, _ := n.cfg.Volumes.List(labels.Everything())
	return velero.Exclusions(pods, claims, volumes)
}

// KeepFree returns the highest eviction threshold for a disk of that capacity.
func (n *Node) KeepFree(capacity int64) (bytes int64) {
	return evict.KeepFree(n.cfg.Thresholds, capacity, evict.NodeFSAvailable, evict.ImageFSAvailable)
}

// Prepare waits for the node's turn, and runs the pre hooks.
func (n *Node) Prepare(ctx context.Context, volumes []string, hooks bool) (finish func() error, err error) {
	ctx, release := n.untilStop(ctx)
	defer release()
	select {
	case <-n.turn:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}

	var failure error
	if hooks {
		failure = cmp.Or(n.runPreHooks(ctx, volumes), context.Cause(ctx))
	}
	return func() error { return cmp.Or(failure, n.finish(context.WithoutCancel(ctx))) }, nil
}

func (n *Node) runPreHooks(ctx context.Context, volumes []string) (failure error) {
	users, err := n.cfg.Users()
	if err != nil {
		return err
	}
	uids := usersOf(volumes, users)

	for _, pod := range n.KnownPods(ctx) {
		if !slices.Contains(uids, pod.UID) || ctx.Err() != nil {
			continue
		}
		// The post hook also runs after a pre hook that has failed, which may have taken its lock first.
		pre, post := hooksOf(pod)
		if post != nil {
			n.journal.PostHooks = append(n.journal.PostHooks, post)
			if err := n.journal.save(n.cfg.RunDir); err != nil {
				return err
			}
		}
		if pre != nil {
			failure = cmp.Or(failure, n.run(ctx, pre))
		}
	}
	return failure
}

// finish runs the pending post hooks, and ends the turn.
func (n *Node) finish(ctx context.Context) (failure error) {
	defer func() { n.turn <- struct{}{} }()
	for _, post := range slices.Backward(n.journal.PostHooks) {
		post.followRestart(n.cfg.Pods())
		failure = cmp.Or(failure, n.run(ctx, post))
	}
	if ctx.Err() != nil { // the process is exiting, and the next one tries again
		return ctx.Err()
	}
	n.journal = journal{}
	return cmp.Or(failure, n.journal.save(n.cfg.RunDir))
}

// maxHookOutput limits the error output of a hook that is reported, in bytes.
const maxHookOutput = 400

// run runs a hook. It returns an error only if the hook is not optional.
func (n *Node) run(ctx context.Context, h *hook) error {
	err := errors.New("the container is not running")
	if h.ContainerID != "" {
		err = n.execute(ctx, h)
	}
	if err == nil {
		return nil
	}

	err = fmt.Errorf("%s failed: %w", h.Title, err)
	if h.Optional {
		n.cfg.Log.Warn("Continuing a backup after a failed hook", "err", err)
		return nil
	}
	return err
}

func (n *Node) execute(ctx context.Context, h *hook) error {
	ctx, cancel := context.WithTimeout(ctx, h.Timeout)
	defer cancel()
	response, err := n.cfg.Executor.ExecSync(execoutput.WithLimit(ctx, maxHookOutput), &runtimeapi.ExecSyncRequest{
		ContainerId: h.ContainerID, Cmd: h.Command, Timeout: int64(math.Ceil(h.Timeout.Seconds())),
	})

	switch {
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("it did not finish within %v", h.Timeout)
	case err != nil:
		return cmp.Or(context.Cause(ctx), err)
	case response.ExitCode != 0:
		output := response.Stderr[:min(len(response.Stderr), maxHookOutput)]
		return fmt.Errorf("exit code %d: %s", response.ExitCode, strings.TrimSpace(string(output)))
	}
	return nil
}

// Pause freezes the pods of the volumes. It must be called between Prepare and its end.
func (n *Node) Pause(ctx context.Context, volumes []string) (resume func() (time.Duration, error), err error) {
	if n.cfg.Limit == 0 {
		return nil, errors.New("its pods were not paused, because --volume-pause-limit is 0")
	}
	if resume, err = n.pause(ctx, volumes); err != nil {
		return nil, fmt.Errorf("its pods could not be paused: %w", err)
	}
	return resume, nil
}

func (n *Node) pause(ctx context.Context, volumes []string) (resume func() (time.Duration, error), err error) {
	uids, freezers, err := n.freezersOf(volumes)
	if err != nil {
		return nil, err
	}
	n.journal.Frozen = freezers
	if err := n.journal.save(n.cfg.RunDir); err != nil {
		return nil, err
	}
	endGuard, err := startGuard(guardOrder{Freezers: freezers, Limit: n.cfg.Limit})
	if err != nil {
		return nil, err
	}

	overdue := fmt.Errorf("copying its changes took longer than --volume-pause-limit, %v", n.cfg.Limit)
	ctx, release := n.untilStop(ctx)
	ctx, cancel := context.WithTimeoutCause(ctx, n.cfg.Limit, overdue)
	releaseProbes := n.cfg.HoldProbes(uids)
	began := time.Now()
	err = freeze(ctx, freezers)

	// The pause ends at the limit even if the guard has been killed, and as soon as the backup is cancelled.
	end := sync.OnceValues(func() (time.Duration, error) {
		var early error
		if slices.ContainsFunc(freezers, freezer.thawed) || ctx.Err() != nil {
			early = cmp.Or(context.Cause(ctx), overdue)
		}
		err := thaw(freezers)
		took := time.Since(began)
		releaseProbes()
		endGuard()
		return took, cmp.Or(err, early)
	})
	context.AfterFunc(ctx, func() { _, _ = end() }) // resume returns the result
	resume = func() (time.Duration, error) {
		defer release()
		defer cancel()
		return end()
	}

	if err != nil {
		_, _ = resume()
		if errors.Is(err, overdue) {
			err = fmt.Errorf("they did not freeze within --volume-pause-limit, %v", n.cfg.Limit)
		}
		return nil, err
	}
	return resume, nil
}

func (n *Node) freezersOf(volumes []string) (uids []types.UID, freezers []freezer, err error) {
	users, err := n.cfg.Users()
	if err != nil {
		return nil, nil, err
	}
	uids = usersOf(volumes, users)
	for _, uid := range uids {
		file, err := n.cfg.Freezer(uid)
		if err != nil {
			return nil, nil, err
		}
		if file != "" {
			freezers = append(freezers, freezer(file))
		}
	}
	return uids, freezers, nil
}
