package dns

import (
	"context"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/corefile"
)

const customKey = corefile.Namespace + "/" + corefile.CustomConfigMap

// customFiles watches the ConfigMap coredns-custom. An agent may read it only while the Corefile refers to it, so there
// the informer runs only for that time.
type customFiles struct {
	informer    cache.SharedIndexInformer        // nil while an agent does not watch
	newInformer func() cache.SharedIndexInformer // nil on a server, whose informer always runs
	cancel      context.CancelFunc
}

// startCustom runs an informer for the custom files, unless one runs already.
func (r *reloader) startCustom(ctx context.Context) {
	if r.custom.informer != nil {
		return
	}
	informer := r.custom.newInformer()
	_ = r.watch(informer, customKey) // fails only if the informer has stopped
	ctx, r.custom.cancel = context.WithCancel(ctx)
	r.custom.informer = informer
	go informer.RunWithContext(ctx)
	go func() {
		if cache.WaitFor(ctx, "", informer.HasSyncedChecker()) {
			r.signal() // there is no event if the ConfigMap does not exist
		}
	}()
}

// stop ends the informer that startCustom has run, if any.
func (c *customFiles) stop() {
	if c.cancel != nil {
		c.cancel()
		c.informer, c.cancel = nil, nil
	}
}

// data returns the ConfigMap's data, or nil if it does not exist. The informer must be running.
func (c *customFiles) data() map[string]string {
	stored, _, _ := c.informer.GetStore().GetByKey(customKey)
	if configMap, exists := stored.(*v1.ConfigMap); exists {
		return configMap.Data
	}
	return nil
}
