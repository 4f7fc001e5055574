package objects

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"
)

// garbageSyncErrors has kube-controller-manager's name.
var garbageSyncErrors = metrics.NewCounter(&metrics.CounterOpts{
	Subsystem: "garbagecollector_controller", Name: "resources_sync_error_total", Help: "Failed attempts to discover the resources to watch.",
})

var registerGarbageMetrics = sync.OnceFunc(func() { legacyregistry.MustRegister(garbageSyncErrors) })

// discoverShare rate-limits discovery: after each run, the collector waits discoverShare times as long as the run took.
// With many CRDs, the discovery document is large and changes with every CRD.
const discoverShare = 20

// discover runs API discovery, and starts and stops watches so that there is one for every watchable resource.
func (c *garbageCollector) discover() error {
	if wait := time.Until(c.next); wait > 0 {
		c.loop.AddAfter(discoverKey, wait)
		return nil
	}
	began := time.Now()
	lists, failure := c.Discovery.ServerPreferredResources()
	if failure != nil {
		garbageSyncErrors.Inc()
		c.loop.AddAfter(discoverKey, syncTimeout)
	}
	silent, isPartial := discovery.GroupDiscoveryFailedErrorGroups(failure)
	if failure != nil && !isPartial {
		return fmt.Errorf("discover API resources: %w", failure)
	}
	now := kindsOf(lists)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.next = time.Now().Add(time.Since(began) * discoverShare)
	if c.all == nil || c.all.Err() != nil {
		return nil
	}
	for gk, k := range c.kinds { // keep the resources of an API group that does not respond
		_, isSilent := silent[k.resource.GroupVersion()]
		if _, found := now[gk]; isSilent && !found {
			now[gk] = k
		}
	}
	c.kinds = now
	wanted := map[schema.GroupVersionKind]bool{}
	var failed []error
	for _, k := range now {
		if !k.watched {
			continue
		}
		wanted[k.kind] = true
		if c.monitors[k.kind] == nil {
			failed = append(failed, c.start(k))
		}
	}
	for gvk, m := range c.monitors {
		if !wanted[gvk] {
			m.stop()
			delete(c.monitors, gvk)
		}
	}
	c.loop.AddAfter(discoverKey, time.Until(c.discoveryAfter(began)))
	return errors.Join(failed...)
}

func (c *garbageCollector) start(k kind) error {
	if informer := c.Shared(k.resource); informer != nil {
		m, err := watchShared(informer, k, c)
		if err != nil {
			return err
		}
		c.monitors[k.kind] = m
		return nil
	}
	c.running.Add(1)
	c.monitors[k.kind] = watchMetadata(c.all, c.Metadata, c.Storage, k, c, c.running.Done)
	return nil
}

func (c *garbageCollector) kindsChanged() {
	c.changed.Store(new(time.Now()))
	c.loop.AddAfter(discoverKey, afterNewKind[0])
}

// discoveryAfter returns when API discovery should next run, given the time of the last run. Runs are scheduled one at
// a time, because the work queue keeps only the earliest of several AddAfter calls for the same key.
func (c *garbageCollector) discoveryAfter(last time.Time) time.Time {
	if changed := c.changed.Load(); changed != nil {
		for _, d := range afterNewKind {
			if due := changed.Add(d); due.After(last) {
				return due
			}
		}
	}
	return last.Add(rediscover)
}

// lookup returns a discovered kind. Like client-go's RESTMapper, it also accepts the kind's name in lower case.
func (c *garbageCollector) lookup(name schema.GroupKind) (kind, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k, known := c.kinds[name]; known {
		return k, true
	}
	for have, k := range c.kinds {
		if have.Group == name.Group && strings.ToLower(have.Kind) == name.Kind {
			return k, true
		}
	}
	return kind{}, false
}

// checkVersion returns an error if an owner reference names a version in which its kind is not served. Such a
// reference cannot be resolved, so it is no reason to delete the dependent.
func (c *garbageCollector) checkVersion(owner schema.GroupVersionKind) error {
	k, known := c.lookup(owner.GroupKind())
	if !known || k.kind.Version == owner.Version {
		return nil
	}
	list, err := c.Discovery.ServerResourcesForGroupVersion(owner.GroupVersion().String())
	if err != nil {
		return fmt.Errorf("look up %s: %w", owner, err)
	}
	if !slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Name == k.resource.Resource }) {
		return fmt.Errorf("the API server does not serve %s", owner)
	}
	return nil
}
