package services

import (
	"context"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/endpointslice/util"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/standin"
)

// EndpointsComponent names the source of the controller's events.
const EndpointsComponent = "endpoint-controller"

type endpointsController struct {
	client    kubernetes.Interface
	services  listers.ServiceLister
	podsOf    informer.PodFinder
	endpoints listers.EndpointsLister
	triggers  *util.TriggerTimeTracker
	recorder  record.EventRecorder
	written   reconcile.LastWritten[*v1.Endpoints]
	loop      *reconcile.Loop

	withdrawals *withdrawals
}

// NewEndpointsController returns a controller that watches Services, pods, nodes and Endpoints. podServices returns the
// Services affected by a pod change.
func NewEndpointsController(client kubernetes.Interface, factory informer.Factory, recorder record.EventRecorder,
	podServices func(old, current any) []string,
) (*reconcile.Loop, error) {
	podsOf, err := informer.SelectedPods(informer.Pods(factory).Informer())
	if err != nil {
		return nil, err
	}
	c := &endpointsController{
		client:    client,
		services:  informer.Services(factory).Lister(),
		podsOf:    podsOf,
		endpoints: informer.Endpoints(factory).Lister(),
		triggers:  util.NewTriggerTimeTracker(),
		recorder:  recorder,
	}
	c.loop = reconcile.New("endpoint", 2, c.reconcile)
	if c.withdrawals, err = newWithdrawals(c.loop, factory); err != nil {
		return nil, err
	}
	if err := c.loop.Watch(informer.Services(factory).Informer(), nil); err != nil {
		return nil, err
	}
	if err := c.loop.WatchChanges(informer.Pods(factory).Informer(), podServices); err != nil {
		return nil, err
	}
	objects := informer.Endpoints(factory).Informer()
	c.loop.RunAlongside(func(ctx context.Context) {
		if cache.WaitFor(ctx, "", objects.HasSyncedChecker()) {
			c.queueManaged()
		}
	})
	return c.loop, c.loop.WatchChanges(objects, c.endpointsChanged)
}

// queueManaged runs at startup, so that the Endpoints of Services that were deleted meanwhile are removed.
func (c *endpointsController) queueManaged() {
	managed, _ := c.endpoints.List(labels.Set{endpointsManager: endpointsName}.AsSelectorPreValidated()) // listing a cache never fails
	for _, e := range managed {
		c.loop.Add(reconcile.KeyOf(e))
	}
}

// endpointsChanged returns the key of a Service whose Endpoints were deleted. Other changes are ignored: Endpoints may
// be restored before their Service, and reverting edits would start a fight with their writer.
func (c *endpointsController) endpointsChanged(old, current any) []string {
	if current != nil {
		return nil
	}
	e := old.(*v1.Endpoints)
	c.written.Forget(e.UID)
	if _, err := c.services.Services(e.Namespace).Get(e.Name); err != nil {
		return nil
	}
	return []string{reconcile.KeyOf(e)}
}

func (c *endpointsController) reconcile(ctx context.Context, key string) error {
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
		return c.remove(ctx, namespace, name)
	}
	if err != nil || service.Spec.Type == v1.ServiceTypeExternalName || service.Spec.Selector == nil {
		return err
	}
	pods := c.podsOf(namespace, labels.Set(service.Spec.Selector).AsSelectorPreValidated())
	pods = slices.DeleteFunc(pods, standin.Is) // they serve nothing
	c.loop.SetSize(key, len(pods))
	have, err := c.endpoints.Endpoints(namespace).Get(name)
	if apierrors.IsNotFound(err) {
		have, err = &v1.Endpoints{}, nil
	}
	if err != nil {
		return err
	}
	have = c.written.Newest(have)
	since := c.triggers.ComputeEndpointLastChangeTriggerTime(namespace, service, pods)
	pods = withdraw(service, pods, c.withdrawals.current())
	want := desiredEndpointsOf(service, have, planEndpoints(service, pods))
	if have.ResourceVersion != "" && equalEndpoints(have, want) {
		return nil
	}
	stamp(want, since)
	return c.write(ctx, service, want)
}

func stamp(want *v1.Endpoints, since time.Time) {
	delete(want.Annotations, v1.EndpointsLastChangeTriggerTime)
	if since.IsZero() {
		return
	}
	metav1.SetMetaDataAnnotation(&want.ObjectMeta, v1.EndpointsLastChangeTriggerTime, since.UTC().Format(time.RFC3339Nano))
}

func (c *endpointsController) write(ctx context.Context, service *v1.Service, want *v1.Endpoints) error {
	objects := c.client.CoreV1().Endpoints(want.Namespace)
	reason, did := "FailedToUpdateEndpoint", fmt.Sprintf("Failed to update endpoint %v/%v", service.Namespace, service.Name)
	write := func() error { return c.written.Written(objects.Update(ctx, want, metav1.UpdateOptions{})) }
	if want.ResourceVersion == "" {
		reason, did = "FailedToCreateEndpoint", fmt.Sprintf("Failed to create endpoint for service %v/%v", service.Namespace, service.Name)
		write = func() error { _, err := objects.Create(ctx, want, metav1.CreateOptions{}); return err }
	}
	err := write()
	switch {
	case err == nil, ctx.Err() != nil, apierrors.HasStatusCause(err, v1.NamespaceTerminatingCause):
		return nil
	case apierrors.IsAlreadyExists(err), apierrors.IsConflict(err):
		return apierrors.NewConflict(v1.Resource("endpoints"), want.Name, err) // the cache is stale
	}
	c.recorder.Event(want, v1.EventTypeWarning, reason, did+": "+err.Error())
	return err
}

// remove deletes the Endpoints of a deleted Service, which the cache may not show yet.
func (c *endpointsController) remove(ctx context.Context, namespace, name string) error {
	err := c.client.CoreV1().Endpoints(namespace).Delete(ctx, name, metav1.DeleteOptions{})
	return apierr.IgnoreNotFound(err)
}
