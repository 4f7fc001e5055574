//go:build linux

package policy

import (
	"context"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"

	"github.com/proa-project/proa/internal/kube/copymark"
	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// maxWatchLag exceeds the longest pause between a watch's attempts to reconnect. The wait needs an end, because a node
	// that lists again never sees a policy that has been deleted since.
	maxWatchLag      = 90 * time.Second
	copyPollInterval = 20 * time.Millisecond
)

// copies keeps the pods of a namespace's copy waiting for the policy that isolates it. That is written before them, but the
// watch of pods may be ahead of the others, as after a partition.
type copies struct {
	mu sync.Mutex
	// isClear has the known namespaces, and whether their pods can start without that policy.
	isClear   map[string]bool
	hasPolicy map[string]bool
}

func newCopies() *copies { return &copies{isClear: map[string]bool{}, hasPolicy: map[string]bool{}} }

// setNamespace takes isListed for a namespace that is older than the list of policies. Its user may have deleted the policy.
func (c *copies) setNamespace(o *v1.Namespace, exists, isListed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !exists {
		delete(c.isClear, o.Name)
	} else if _, isKnown := c.isClear[o.Name]; !isKnown {
		c.isClear[o.Name] = o.Annotations[copymark.Key] == "" || c.hasPolicy[o.Name] || isListed && !restoring.IsUnfinished(o)
	}
}

// setPolicy must follow the change of the models.
func (c *copies) setPolicy(o *networking.NetworkPolicy, exists bool) {
	if o.Labels[copymark.Key] == "" {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !exists {
		delete(c.hasPolicy, o.Namespace)
		return
	}

	c.hasPolicy[o.Namespace] = true
	if _, isKnown := c.isClear[o.Namespace]; isKnown {
		c.isClear[o.Namespace] = true
	}
}

// await also waits for a namespace that is not known yet, because it may be a copy.
func (c *copies) await(ctx context.Context, namespace string) error {
	for began := time.Now(); !c.mayStart(namespace, time.Since(began) > maxWatchLag); {
		if !pace.Sleep(ctx, copyPollInterval) {
			return ctx.Err()
		}
	}
	return nil
}

func (c *copies) mayStart(namespace string, isOverdue bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isOverdue {
		c.isClear[namespace] = true
	}
	return c.isClear[namespace]
}
