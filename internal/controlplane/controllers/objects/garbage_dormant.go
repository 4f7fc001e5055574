package objects

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GarbageStorage lets the garbage collector leave a resource unwatched until it has objects. Most custom resources never
// get any, and a watch makes the API server build their schemas, handlers and watch caches.
type GarbageStorage interface {
	NamespaceStorage
	// WhileEmpty returns when a resource may have objects, or when ctx is canceled. It calls confirmed if there are none at first.
	WhileEmpty(ctx context.Context, resource schema.GroupVersionResource, confirmed func())
}

// dormancy is the time before a kind's watch starts: dormant while the resource is empty, then waking until it is listed.
type dormancy struct {
	interrupt func()
	listed    func() bool
	wasEmpty  atomic.Bool
	ended     atomic.Pointer[time.Time]
}

func (d *dormancy) end() {
	d.ended.CompareAndSwap(nil, new(time.Now()))
	d.interrupt()
}

func (d *dormancy) isDormant() bool { return d != nil && d.wasEmpty.Load() && d.ended.Load() == nil }

// isWaking gives up on a resource that cannot be listed.
func (d *dormancy) isWaking() bool {
	if d == nil || !d.wasEmpty.Load() || d.listed() {
		return false
	}
	ended := d.ended.Load()
	return ended != nil && time.Since(*ended) < syncTimeout
}

// wakeUsed starts the watches of the dormant resources that may have objects by now.
func (c *garbageCollector) wakeUsed(ctx context.Context) error {
	var resources []schema.GroupVersionResource
	dormant := map[schema.GroupVersionResource]*dormancy{}
	c.mu.Lock()
	for _, m := range c.monitors {
		if m.dormancy.isDormant() {
			resources = append(resources, m.kind.resource)
			dormant[m.kind.resource] = m.dormancy
		}
	}
	c.mu.Unlock()
	if len(resources) == 0 {
		return nil
	}

	used, err := c.Storage.WithoutEmpty(ctx, metav1.NamespaceAll, resources)
	if err != nil {
		return fmt.Errorf("check for the first objects of unwatched resources: %w", err)
	}
	for _, r := range used {
		dormant[r].end()
	}
	return nil
}

// isWaking reports whether the graph still lacks the first objects of a resource that was empty.
func (c *garbageCollector) isWaking() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.monitors {
		if m.dormancy.isWaking() {
			return true
		}
	}
	return false
}

// awaitsFirstList reports whether a kind is dormant or waking.
func (c *garbageCollector) awaitsFirstList(name schema.GroupKind) bool {
	k, _ := c.lookup(name)
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.monitors[k.kind]
	return m != nil && (m.dormancy.isDormant() || m.dormancy.isWaking())
}
