// Package namespace deletes the content of namespaces that are being deleted, and
// then removes their finalizer.
//
//	Active ──deleted──▶ Terminating ──empty──▶ finalizer removed, deleted
//	                     │        ▲
//	                     └─ retry ┘  (conditions name the remaining content)
package namespace

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/podcontrol"
	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
)

type controller struct {
	client   kubernetes.Interface
	metadata metadata.Interface
	clock    clock.PassiveClock
	loop     *reconcile.Loop
}

// New returns a controller that watches namespaces.
func New(client kubernetes.Interface, objects metadata.Interface, factory informer.Factory, clock clock.PassiveClock) (*reconcile.Loop, error) {
	c := &controller{client: client, metadata: objects, clock: clock}
	namespaces := informer.Namespaces(factory)
	c.loop = reconcile.New("namespace", 4, func(ctx context.Context, key string) error {
		ns, err := namespaces.Lister().Get(key)
		if apierrors.IsNotFound(err) || err == nil && ns.DeletionTimestamp == nil {
			return nil
		}
		if err != nil {
			return err
		}
		return c.reconcile(ctx, ns.DeepCopy())
	})
	return c.loop, c.loop.Watch(namespaces.Informer(), nil)
}

func (c *controller) reconcile(ctx context.Context, ns *v1.Namespace) error {
	if !slices.Contains(ns.Spec.Finalizers, v1.FinalizerKubernetes) {
		return nil // only other finalizers are left
	}
	found := c.deleteContent(ctx, ns)
	if found.empty() {
		return c.finalize(ctx, ns)
	}
	c.loop.AddAfter(ns.Name, retryDelay(c.clock.Since(ns.DeletionTimestamp.Time)))
	return c.updateConditions(ctx, ns, conditions(found))
}

// deleteContent deletes the namespace's objects and counts the remaining ones. Other resources are deleted only
// after all pods are gone.
func (c *controller) deleteContent(ctx context.Context, ns *v1.Namespace) (found content) {
	// If discovery fails for some API groups, the result still includes the other groups.
	lists, err := c.client.Discovery().ServerPreferredResources()
	found.undiscovered = err
	for _, stage := range stages(deletableResources(lists)) {
		held := false
		for _, resource := range stage {
			r, err := c.deleteAll(ctx, ns.Name, resource)
			if err != nil {
				found.failures = append(found.failures, fmt.Sprintf("%s: %v", name(resource), err))
			}
			found.left = append(found.left, r)
			held = held || err != nil || r.count > 0
		}
		if held {
			break
		}
	}
	return found
}

func (c *controller) deleteAll(ctx context.Context, namespace string, resource schema.GroupVersionResource) (remaining, error) {
	r := remaining{resource: resource, finalizers: map[string]int{}}
	objects := c.metadata.Resource(resource).Namespace(namespace)
	list, err := objects.List(ctx, metav1.ListOptions{})
	if apierrors.IsNotFound(err) || apierrors.IsMethodNotSupported(err) {
		return r, nil
	}
	if err != nil {
		return r, err
	}
	r.count = len(list.Items)
	for _, o := range list.Items {
		for _, f := range o.Finalizers {
			r.finalizers[f]++
		}
	}
	undeleted := slices.DeleteFunc(list.Items, func(o metav1.PartialObjectMetadata) bool { return o.DeletionTimestamp != nil })
	failed := podcontrol.InParallel(undeleted, func(o metav1.PartialObjectMetadata) error {
		err := objects.Delete(ctx, o.Name, metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground), Preconditions: metav1.NewUIDPreconditions(string(o.UID))})
		if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
			return nil
		}
		return err
	})
	if len(undeleted) > 0 { // recount, because objects without a finalizer or grace period are already gone
		if list, err = objects.List(ctx, metav1.ListOptions{}); err == nil {
			r.count = len(list.Items)
		}
	}
	return r, failed
}

func (c *controller) finalize(ctx context.Context, ns *v1.Namespace) error {
	ns.Spec.Finalizers = slices.DeleteFunc(ns.Spec.Finalizers, func(f v1.FinalizerName) bool { return f == v1.FinalizerKubernetes })
	_, err := c.client.CoreV1().Namespaces().Finalize(ctx, ns, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// updateConditions writes the conditions if they have changed.
func (c *controller) updateConditions(ctx context.Context, ns *v1.Namespace, want []v1.NamespaceCondition) error {
	changed := false
	for _, w := range want {
		i := slices.IndexFunc(ns.Status.Conditions, func(h v1.NamespaceCondition) bool { return h.Type == w.Type })
		switch {
		case i < 0:
			w.LastTransitionTime = metav1.NewTime(c.clock.Now())
			ns.Status.Conditions = append(ns.Status.Conditions, w)
			changed = true
		case ns.Status.Conditions[i].Status != w.Status || ns.Status.Conditions[i].Message != w.Message:
			if w.LastTransitionTime = ns.Status.Conditions[i].LastTransitionTime; ns.Status.Conditions[i].Status != w.Status {
				w.LastTransitionTime = metav1.NewTime(c.clock.Now())
			}
			ns.Status.Conditions[i] = w
			changed = true
		}
	}
	if !changed {
		return nil
	}
	_, err := c.client.CoreV1().Namespaces().UpdateStatus(ctx, ns, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil // retried after retryDelay
	}
	return err
}

func instances(n int) string { return count(n) + " resource instances" }
func count(n int) string     { return strconv.Itoa(n) }
