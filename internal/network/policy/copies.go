//go:build linux

package policy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	networkingclient "k8s.io/client-go/kubernetes/typed/networking/v1"

	"github.com/proa-project/proa/internal/kube/copymark"
	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	firstCopyRetry = 20 * time.Millisecond
	lastCopyRetry  = time.Second
	// copyQueryTimeout keeps a request to a silent server from outlasting the watches' recovery.
	copyQueryTimeout = 5 * time.Second
)

// copies keeps the pods of a namespace's copy waiting for the policy that isolates it. That is written before them, but the
// watch of pods may be ahead of the others, as after a partition.
type copies struct {
	api networkingclient.NetworkPoliciesGetter

	mu        sync.Mutex
	ordinary  sets.Set[string]    // the known namespaces that are not copies
	isolating map[string][]string // by namespace, the names of the known policies that isolate a copy
}

func newCopies(api networkingclient.NetworkPoliciesGetter) *copies {
	return &copies{api: api, ordinary: sets.New[string](), isolating: map[string][]string{}}
}

// setNamespace decides again on each change, because after a new list an update may be another namespace of that name.
func (c *copies) setNamespace(o *v1.Namespace, exists bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if exists && o.Annotations[copymark.Key] == "" {
		c.ordinary.Insert(o.Name)
	} else {
		c.ordinary.Delete(o.Name)
	}
}

// setPolicy must follow the change of the models.
func (c *copies) setPolicy(o *networking.NetworkPolicy, exists bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	names := slices.DeleteFunc(c.isolating[o.Namespace], func(name string) bool { return name == o.Name })
	if _, isMarked := o.Labels[copymark.Key]; exists && isMarked {
		names = append(names, o.Name)
	}
	c.isolating[o.Namespace] = names
	if len(names) == 0 {
		delete(c.isolating, o.Namespace)
	}
}

// await returns once a pod may start in a namespace. If the watches cannot tell, because the namespace is new or a copy's
// user may have deleted the policy, it queries the API server. It never gives up in favour of the pod.
func (c *copies) await(ctx context.Context, namespace string) error {
	for delay := firstCopyRetry; !c.isKnownSafe(namespace); delay = min(2*delay, lastCopyRetry) {
		query, cancel := context.WithTimeout(ctx, copyQueryTimeout)
		stored, err := c.api.NetworkPolicies(namespace).List(query, metav1.ListOptions{LabelSelector: copymark.Key})
		cancel()
		if err == nil && len(stored.Items) == 0 {
			return nil
		}

		if !pace.Sleep(ctx, delay) {
			return errors.Join(ctx.Err(), err)
		}
	}
	return nil
}

func (c *copies) isKnownSafe(namespace string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ordinary.Has(namespace) || len(c.isolating[namespace]) > 0
}
