package scaling

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	v2 "k8s.io/api/autoscaling/v2"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	autoscalinglisters "k8s.io/client-go/listers/autoscaling/v2"
	"k8s.io/client-go/scale"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/client-go/util/retry"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/kubeclient"
)

// AutoscalerComponent names the source of the controller's events.
const AutoscalerComponent = "horizontal-pod-autoscaler"

// autoscalerPeriod is the interval between evaluations of an autoscaler. Metrics cannot be watched, so they are polled.
const autoscalerPeriod = 15 * time.Second

type autoscalerController struct {
	client      kubernetes.Interface
	autoscalers autoscalinglisters.HorizontalPodAutoscalerLister
	podsOf      informer.PodFinder
	scales      scale.ScalesGetter
	mapper      meta.RESTMapper
	metrics     metricsReader
	recorder    record.EventRecorder
	clock       clock.PassiveClock
	loop        *reconcile.Loop
	latest      reconcile.LastWritten[*v2.HorizontalPodAutoscaler]

	mu        sync.Mutex
	histories map[string]scaleHistory
	selectors map[string]labels.Selector // selectors of all autoscalers, to detect overlaps
}

// NewAutoscaler returns a controller that watches autoscalers. It makes no discovery requests until an autoscaler exists.
func NewAutoscaler(
	client kubernetes.Interface, f informer.Factory, recorder record.EventRecorder, clk clock.PassiveClock,
) (*reconcile.Loop, error) {
	registerAutoscalerMetrics()
	mapper := kubeclient.NewMapper(client.Discovery(), clk)
	rest := client.Discovery().RESTClient()
	autoscalers := informer.HorizontalPodAutoscalers(f)
	podsOf, err := informer.SelectedPods(informer.Pods(f).Informer())
	if err != nil {
		return nil, err
	}
	c := &autoscalerController{
		client: client, autoscalers: autoscalers.Lister(), podsOf: podsOf, recorder: recorder, clock: clk,
		scales: scale.New(rest, mapper, dynamic.LegacyAPIPathResolverFunc, scale.NewDiscoveryScaleKindResolver(client.Discovery())),
		mapper: mapper, metrics: metricsReader{rest, mapper},
		histories: map[string]scaleHistory{}, selectors: map[string]labels.Selector{},
	}
	c.loop = reconcile.New("horizontalpodautoscaler", 5, c.reconcile)
	c.loop.WaitFor(informer.Pods(f).Informer())
	return c.loop, c.loop.WatchChanges(autoscalers.Informer(), c.specChanged)
}

// specChanged returns the key of an autoscaler that was added or deleted, or whose spec changed. It ignores status
// updates, which this controller writes itself.
func (c *autoscalerController) specChanged(old, current any) []string {
	now, ok := current.(*v2.HorizontalPodAutoscaler)
	if !ok {
		now = old.(*v2.HorizontalPodAutoscaler)
		c.latest.Forget(now.UID)
	} else if before, had := old.(*v2.HorizontalPodAutoscaler); had && equality.Semantic.DeepEqual(before.Spec, now.Spec) {
		return nil
	}
	return []string{reconcile.KeyOf(now)}
}

func (c *autoscalerController) reconcile(ctx context.Context, key string) error {
	namespace, name, err := cache.SplitMetaNamespaceKey(key)
	if err != nil {
		return err
	}
	a, err := c.autoscalers.HorizontalPodAutoscalers(namespace).Get(name)
	if apierrors.IsNotFound(err) {
		c.forget(key)
		desiredReplicas.DeleteLabelValues(namespace, name)
		return nil
	}
	if err != nil {
		return err
	}
	defer c.loop.AddAfter(key, autoscalerPeriod)
	a = c.latest.Newest(a)
	began := c.clock.Now()
	out := c.evaluate(ctx, key, a)
	for _, e := range out.Events {
		c.recorder.Event(a, e.Type, e.Reason, e.Message)
	}
	c.mu.Lock()
	c.histories[key] = out.History
	autoscalerCount.Set(float64(len(c.histories)))
	c.mu.Unlock()
	if err := c.writeStatus(ctx, a, out.Status); err != nil {
		c.recorder.Event(a, v1.EventTypeWarning, "FailedUpdateStatus", err.Error())
		out.Err = err
	}
	recordReconciliation(a, out, c.clock.Since(began))
	if out.NoTarget {
		return reconcile.Waiting(out.Err.Error())
	}
	return nil // an early retry would scale again before the metrics reflect the last change
}

func (c *autoscalerController) forget(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.histories, key)
	delete(c.selectors, key)
	autoscalerCount.Set(float64(len(c.histories)))
}

// evaluate reads the metrics, computes the desired replica count, and scales the target if necessary.
func (c *autoscalerController) evaluate(ctx context.Context, key string, a *v2.HorizontalPodAutoscaler) autoscalerOutput {
	c.mu.Lock()
	history := c.histories[key]
	c.mu.Unlock()
	current, target, err := c.scaleOf(ctx, a)
	if err != nil {
		out := unscalableOutput(a, err, c.clock.Now())
		out.History = history
		return out
	}
	in := autoscalerInput{Autoscaler: a, Scale: current, History: history, Now: c.clock.Now()}
	if neededMetrics(a, current.Spec.Replicas) {
		c.readMetrics(ctx, key, &in)
		in.Now = c.clock.Now()
	}
	out := decideScale(in)
	recordComputations(in, out)
	if !out.Rescale {
		return out
	}
	if err := c.setScale(ctx, a, target, current, out.Replicas); err != nil {
		return afterFailedRescale(out, a, err, c.clock.Now())
	}
	return afterRescale(out, a, c.clock.Now())
}

func (c *autoscalerController) readMetrics(ctx context.Context, key string, in *autoscalerInput) {
	selector, err := c.selectPods(key, in)
	if err != nil {
		in.SelectionErr = err
		return
	}
	for i := range in.Autoscaler.Spec.Metrics {
		began := c.clock.Now()
		reading := c.metrics.read(ctx, in.Autoscaler.Namespace, selector, &in.Autoscaler.Spec.Metrics[i])
		reading.Took = c.clock.Since(began)
		in.Readings = append(in.Readings, reading)
	}
}

// selectPods sets in.Pods to the pods of the scale target and returns their selector. It fails if another autoscaler
// selects any of them.
func (c *autoscalerController) selectPods(key string, in *autoscalerInput) (labels.Selector, error) {
	text := in.Scale.Status.Selector
	if text == "" {
		return nil, &scaleRejection{"SelectorRequired", "InvalidSelector", "selector is required", "the HPA target's scale is missing a selector"}
	}
	selector, err := labels.Parse(text)
	if err != nil {
		message := fmt.Sprintf("couldn't convert selector into a corresponding internal selector object: %v", err)
		return nil, &scaleRejection{"InvalidSelector", "InvalidSelector", message, message}
	}
	in.Pods = c.podsOf(in.Autoscaler.Namespace, selector)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.selectors[key] = selector
	if rivals := c.overlapping(in.Autoscaler.Namespace, in.Pods); len(rivals) > 1 {
		message := fmt.Sprintf("pods by selector %v are controlled by more than one HPA (e.g. %v)", text, rivals[:2])
		return nil, &scaleRejection{"AmbiguousSelector", "AmbiguousSelector", message, message}
	}
	return selector, nil
}

// overlapping returns the autoscalers that select any of the pods.
func (c *autoscalerController) overlapping(namespace string, pods []*v1.Pod) (keys []string) {
	for key, selector := range c.selectors {
		if of, _, _ := cache.SplitMetaNamespaceKey(key); of != namespace {
			continue
		}
		for _, p := range pods {
			if selector.Matches(labels.Set(p.Labels)) {
				keys = append(keys, key)
				break
			}
		}
	}
	slices.Sort(keys) // the status must not change with the order of a map
	return keys
}

// scaleOf returns the scale subresource of the autoscaler's target. If the target's kind has several REST mappings, it
// tries each in turn.
func (c *autoscalerController) scaleOf(
	ctx context.Context, a *v2.HorizontalPodAutoscaler,
) (*autoscalingv1.Scale, schema.GroupResource, error) {
	ref := a.Spec.ScaleTargetRef
	gv, err := schema.ParseGroupVersion(ref.APIVersion)
	if err != nil {
		return nil, schema.GroupResource{}, err
	}
	mappings, err := c.mapper.RESTMappings(schema.GroupKind{Group: gv.Group, Kind: ref.Kind})
	if err != nil {
		return nil, schema.GroupResource{}, err
	}
	first := errors.New("unrecognized resource")
	for i, m := range mappings {
		gr := m.Resource.GroupResource()
		s, err := c.scales.Scales(a.Namespace).Get(ctx, gr, ref.Name, metav1.GetOptions{})
		if err == nil {
			return s, gr, nil
		}
		if i == 0 {
			first = err
		}
	}
	return nil, schema.GroupResource{}, first
}

func (c *autoscalerController) setScale(
	ctx context.Context, a *v2.HorizontalPodAutoscaler, target schema.GroupResource, s *autoscalingv1.Scale, replicas int32,
) error {
	scales := c.scales.Scales(a.Namespace)
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		s.Spec.Replicas = replicas
		_, err := scales.Update(ctx, target, s, metav1.UpdateOptions{})
		if apierrors.IsConflict(err) {
			if latest, getErr := scales.Get(ctx, target, s.Name, metav1.GetOptions{}); getErr == nil {
				s = latest
			}
		}
		return err
	})
}

// writeStatus retries on conflicts, because the next evaluation cannot reconstruct everything: without the ScaledToZero
// condition, the target would stay at zero.
func (c *autoscalerController) writeStatus(
	ctx context.Context, a *v2.HorizontalPodAutoscaler, status v2.HorizontalPodAutoscalerStatus,
) error {
	if equality.Semantic.DeepEqual(a.Status, status) {
		return nil
	}
	autoscalers, now := c.client.AutoscalingV2().HorizontalPodAutoscalers(a.Namespace), a.DeepCopy()
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		now.Status = status
		err := c.latest.Written(autoscalers.UpdateStatus(ctx, now, metav1.UpdateOptions{}))
		if apierrors.IsConflict(err) {
			if live, err := autoscalers.Get(ctx, a.Name, metav1.GetOptions{}); err == nil && live.UID == a.UID {
				now = live
			}
		}
		return err
	})
	return apierr.IgnoreNotFound(err)
}
