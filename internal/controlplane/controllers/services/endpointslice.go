package services

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	library "k8s.io/endpointslice"
	"k8s.io/endpointslice/metrics"
	"k8s.io/endpointslice/topologycache"
	"k8s.io/endpointslice/util"
	"k8s.io/klog/v2"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/standin"
)

// endpointSliceManager is the managed-by label value on this controller's slices. It matches upstream.
const endpointSliceManager = "endpointslice-controller.k8s.io"

// maxEndpoints is the maximum number of endpoints in a slice.
const maxEndpoints = 100

// EndpointSliceComponent names the source of the controller's events.
const EndpointSliceComponent = "endpoint-slice-controller"

type endpointSliceController struct {
	services    corelisters.ServiceLister
	podsOf      informer.PodFinder
	slicesOf    func(namespace, service string) []*discoveryv1.EndpointSlice
	tracker     *util.EndpointSliceTracker
	triggers    *util.TriggerTimeTracker
	reconciler  *library.Reconciler
	nodes       corelisters.NodeLister
	zones       *topologycache.TopologyCache
	zonesLoaded sync.Once
	withdrawals *withdrawals
	recorder    record.EventRecorder
	loop        *reconcile.Loop
}

// NewEndpointSliceController returns a controller that watches Services, pods, nodes and EndpointSlices.
func NewEndpointSliceController(
	client kubernetes.Interface, factory informer.Factory, recorder record.EventRecorder,
) (*reconcile.Loop, error) {
	sliceInformer := informer.EndpointSlices(factory).Informer()
	slicesOf, err := informer.SlicesOfServices(sliceInformer)
	if err != nil {
		return nil, err
	}
	podsOf, err := informer.SelectedPods(informer.Pods(factory).Informer())
	if err != nil {
		return nil, err
	}
	c := &endpointSliceController{
		services: informer.Services(factory).Lister(),
		podsOf:   podsOf,
		slicesOf: slicesOf,
		tracker:  util.NewEndpointSliceTracker(),
		triggers: util.NewTriggerTimeTracker(),
		recorder: recorder,
		nodes:    informer.Nodes(factory).Lister(),
		zones:    topologycache.NewTopologyCache(),
	}
	metrics.RegisterMetrics()
	c.reconciler = library.NewReconciler(client, c.nodes, maxEndpoints, c.tracker, c.zones, recorder, endpointSliceManager)
	c.loop = reconcile.New("endpoint_slice", 2, c.reconcile)
	if c.withdrawals, err = newWithdrawals(c.loop, factory); err != nil {
		return nil, err
	}
	if err := c.loop.WatchChanges(informer.Nodes(factory).Informer(), nodeChanged); err != nil {
		return nil, err
	}
	if err := c.loop.Watch(informer.Services(factory).Informer(), nil); err != nil {
		return nil, err
	}
	podServices, err := PodServices(informer.Services(factory).Informer())
	if err != nil {
		return nil, err
	}
	if err := c.loop.WatchChanges(informer.Pods(factory).Informer(), podServices); err != nil {
		return nil, err
	}
	return c.loop, c.loop.WatchChanges(sliceInformer, c.sliceChanged)
}

// sliceChanged returns the key of a changed slice's Service. It ignores the controller's own writes.
func (c *endpointSliceController) sliceChanged(old, current any) []string {
	if slice, ok := current.(*discoveryv1.EndpointSlice); ok && !c.tracker.ShouldSync(slice) {
		return nil
	}
	var keys []string
	for _, o := range []any{old, current} {
		slice, ok := o.(*discoveryv1.EndpointSlice)
		if !ok || !c.reconciler.ManagedByController(slice) {
			continue
		}
		if key, err := library.ServiceControllerKey(slice); err == nil && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	if slice, ok := old.(*discoveryv1.EndpointSlice); ok && current == nil && c.tracker.Has(slice) {
		c.tracker.HandleDeletion(slice)
	}
	return keys
}

func (c *endpointSliceController) reconcile(ctx context.Context, key string) error {
	c.zonesLoaded.Do(func() { c.updateZones(ctx) }) // otherwise a restart would remove existing hints
	if key == zonesKey {
		c.updateZones(ctx)
		return nil
	}
	if key == standingsKey {
		c.withdrawals.update()
		return nil
	}
	namespace, name, err := cache.SplitMetaNamespaceKey(key)
	if err != nil {
		return err
	}
	service, err := c.services.Services(namespace).Get(name)
	if apierrors.IsNotFound(err) {
		c.triggers.DeleteService(namespace, name)
		c.reconciler.DeleteService(namespace, name)
		c.tracker.DeleteService(namespace, name)
		return nil // the garbage collector deletes the Service's slices
	}
	if err != nil || service.Spec.Type == v1.ServiceTypeExternalName || service.Spec.Selector == nil {
		return err
	}
	pods := c.podsOf(namespace, labels.Set(service.Spec.Selector).AsSelectorPreValidated())
	pods = slices.DeleteFunc(pods, standin.Is) // they serve nothing
	c.loop.SetSize(key, len(pods))
	existing := c.existing(service)
	if c.tracker.StaleSlices(service, existing) {
		return apierrors.NewConflict(discoveryv1.Resource("endpointslices"), name, errors.New("the cache does not show the last write yet"))
	}
	since := c.triggers.ComputeEndpointLastChangeTriggerTime(namespace, service, pods)
	pods = withdraw(service, pods, c.withdrawals.current())
	err = c.reconciler.Reconcile(klog.FromContext(ctx), service, pods, existing, since)
	if err != nil && ctx.Err() == nil && !apierrors.HasStatusCause(err, v1.NamespaceTerminatingCause) {
		c.recorder.Eventf(service, v1.EventTypeWarning, "FailedToUpdateEndpointSlices",
			"Error updating Endpoint Slices for Service %s/%s: %v", namespace, name, err)
		return fmt.Errorf("reconcile EndpointSlices of service %s: %w", key, err)
	}
	return nil
}

// existing returns the managed slices of a Service that are not being deleted.
func (c *endpointSliceController) existing(service *v1.Service) []*discoveryv1.EndpointSlice {
	return slices.DeleteFunc(c.slicesOf(service.Namespace, service.Name), func(s *discoveryv1.EndpointSlice) bool {
		return s.Labels[discoveryv1.LabelManagedBy] != endpointSliceManager || s.DeletionTimestamp != nil
	})
}
