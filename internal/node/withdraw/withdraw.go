// Package withdraw takes a node's pods out of their Services before a planned stop
// (docs/adr/0047-traffic-leaves-a-silent-host.md).
//
// The node only announces its stop. The other nodes' proxies and the endpoint controllers then avoid its pods, in each
// Service that has others. So the pods that stop still reach the only replica of a database next to them.
package withdraw

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	discoverylisters "k8s.io/client-go/listers/discovery/v1"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/endpointslice/util"

	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// apiTimeout bounds the wait for each write. It outlasts an etcd election.
	apiTimeout = 3 * time.Second
	// controllerTimeout bounds the wait for EndpointSlices. It outlasts the election of the controllers' leader.
	controllerTimeout = 5 * time.Second
	// settleTime lets Ingress controllers follow, and requests finish. Traefik applies changes at most every 2 s.
	settleTime = 2500 * time.Millisecond

	pollInterval = 25 * time.Millisecond
	writers      = 8
)

// Config configures a Withdrawal. All fields are required.
type Config struct {
	Node     string
	Client   kubernetes.Interface
	Nodes    corelisters.NodeLister
	Services corelisters.ServiceLister
	Slices   discoverylisters.EndpointSliceLister
	Pods     corelisters.PodLister
	// Annotate sets an annotation of the Node in the background. An empty value removes it.
	Annotate func(key, value string)
	// IsSilent reports whether another node's kernel has stopped responding.
	IsSilent func(node string) bool
	Log      *slog.Logger
}

// Withdrawal is the state of a node's announcement. It is safe for concurrent use.
type Withdrawal struct {
	config Config

	mu        sync.Mutex
	begun     bool
	announced bool // the API has the notice
}

// New returns a Withdrawal that has not begun.
func New(c Config) *Withdrawal { return &Withdrawal{config: c} }

// Begin announces the stop, and returns when the traffic has left or the API has not responded in time. It returns
// immediately if no other host can take the traffic.
func (w *Withdrawal) Begin(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.config
	self, err := c.Nodes.Get(c.Node)
	nodes, _ := c.Nodes.List(labels.Everything()) // an in-memory lister never fails
	if w.begun || err != nil || !otherHostServes(c.Node, nodes, c.IsSilent) {
		return
	}

	w.begun = true
	shared, _ := w.survey()
	c.Annotate(standing.StopAnnotation, standing.StopNotice(self))
	w.announced = poll(ctx, apiTimeout, func() bool {
		self, err := c.Nodes.Get(c.Node)
		return err == nil && standing.IsStopping(self)
	})
	if !w.announced {
		c.Log.Warn("Stopping the pods without taking them out of their Services, because the API does not respond")
		return
	}
	if !shared {
		return
	}

	if !poll(ctx, controllerTimeout, func() bool { _, pending := w.survey(); return !pending }) {
		c.Log.Warn("Some EndpointSlices still list this node's pods as ready")
	}
	pace.Sleep(ctx, settleTime)
}

// Cancel takes the announcement back.
func (w *Withdrawal) Cancel() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.begun = false
	w.announced = false
	w.config.Annotate(standing.StopAnnotation, "")
}

// Finish reports the stopped pods as not ready, if the stop was announced. Otherwise they would get traffic when the node
// returns, before they have started again.
func (w *Withdrawal) Finish(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.announced {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	pods, _ := w.config.Pods.List(labels.Everything())
	workqueue.ParallelizeUntil(ctx, writers, len(pods), func(i int) {
		if pod := pods[i]; pod.Spec.NodeName == w.config.Node && util.IsPodReady(pod) {
			if err := w.markNotReady(ctx, pod); err != nil {
				w.config.Log.Warn("Failed to report a stopped pod as not ready", "pod", pod.Namespace+"/"+pod.Name, "err", err)
			}
		}
	})
}

func (w *Withdrawal) markNotReady(ctx context.Context, pod *v1.Pod) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": pod.UID},
		"status": map[string]any{"conditions": []v1.PodCondition{
			{Type: v1.PodReady, Status: v1.ConditionFalse, LastTransitionTime: metav1.Now()},
		}},
	})
	if err == nil {
		_, err = w.config.Client.CoreV1().Pods(pod.Namespace).
			Patch(ctx, pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status")
	}
	return apierr.IgnoreStale(err)
}

func (w *Withdrawal) survey() (shared, pending bool) {
	nodes, _ := w.config.Nodes.List(labels.Everything())
	all, _ := w.config.Slices.List(labels.Everything())
	return survey(w.config.Node, standing.Agree(nodes), all, func(namespace, name string) *v1.Service {
		service, _ := w.config.Services.Services(namespace).Get(name) // nil if there is none
		return service
	})
}

func poll(ctx context.Context, timeout time.Duration, done func() bool) bool {
	return wait.PollUntilContextTimeout(ctx, pollInterval, timeout, true, func(context.Context) (bool, error) { return done(), nil }) == nil
}
