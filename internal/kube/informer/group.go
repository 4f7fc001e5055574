package informer

import (
	"sync/atomic"

	"k8s.io/client-go/tools/cache"
)

// handlerGroup passes each event of an informer to several handlers. It blocks delivery until all members have been
// added, so that every member sees all objects.
type handlerGroup struct {
	registration cache.ResourceEventHandlerRegistration
	members      []*groupMember
	complete     chan struct{} // closed once all members have been added
}

var _ cache.ResourceEventHandler = (*handlerGroup)(nil)

// groupMember is one event handler in a handlerGroup. It also serves as that handler's registration handle.
type groupMember struct {
	cache.ResourceEventHandlerRegistration
	handler cache.ResourceEventHandler
	removed atomic.Bool
}

func (g *handlerGroup) add(h cache.ResourceEventHandler) *groupMember {
	m := &groupMember{ResourceEventHandlerRegistration: g.registration, handler: h}
	g.members = append(g.members, m)
	return m
}

func (g *handlerGroup) OnAdd(obj any, initial bool) {
	g.each(func(h cache.ResourceEventHandler) { h.OnAdd(obj, initial) })
}

func (g *handlerGroup) OnUpdate(old, current any) {
	g.each(func(h cache.ResourceEventHandler) { h.OnUpdate(old, current) })
}

func (g *handlerGroup) OnDelete(obj any) {
	g.each(func(h cache.ResourceEventHandler) { h.OnDelete(obj) })
}

func (g *handlerGroup) each(call func(cache.ResourceEventHandler)) {
	<-g.complete
	for _, m := range g.members {
		if !m.removed.Load() {
			call(m.handler)
		}
	}
}
