package policy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/network/nft"
)

// PacketFilter keeps the wanted rules in the kernel.
type PacketFilter interface {
	Apply(...*nft.Change) error
}

// Config of a Controller. All fields are required.
type Config struct {
	ClusterID string
	Node      string
	Informers informer.Factory          // of policies and namespaces
	Pods      cache.SharedIndexInformer // of all nodes
	DNS       []Resolver                // one for each IP family of the cluster
	Filter    PacketFilter
	Log       *slog.Logger
}

// Controller keeps the table in step with the policies.
type Controller struct {
	config  Config
	synced  []cache.DoneChecker
	changed chan struct{}
	ready   chan struct{} // closed when the first table is in force

	mu       sync.Mutex            // guards models and attached, and orders the changes that Filter gets
	models   []*Model              // one for each IP family
	attached map[string]Attachment // the pods with a network on this node, by ID
}

// New registers with the informers. Nothing is enforced before Run.
func New(c Config) (*Controller, error) {
	if c.ClusterID == "" || c.Node == "" || c.Informers == nil || c.Pods == nil || len(c.DNS) == 0 || c.Filter == nil || c.Log == nil {
		return nil, errors.New("networkpolicy: all fields of Config are required")
	}
	p := &Controller{config: c, changed: make(chan struct{}, 1), ready: make(chan struct{}), attached: map[string]Attachment{}}
	for _, dns := range c.DNS {
		family := nft.FamilyOf(dns.Addr)
		p.models = append(p.models, NewModel(nft.TableID{Family: family.Table, Name: "proa-policy-" + c.ClusterID}, family, dns))
	}
	return p, errors.Join(
		watch(p, informer.Namespaces(c.Informers).Informer(), func(o *v1.Namespace, exists bool) {
			if !exists {
				o = &v1.Namespace{ObjectMeta: o.ObjectMeta}
				o.Labels = nil
			}
			for _, m := range p.models {
				m.SetNamespace(o.Name, o.Labels)
			}
		}),
		watch(p, c.Pods, p.setPod),
		watch(p, informer.NetworkPolicies(c.Informers).Informer(), p.setPolicy),
	)
}

// watch calls set, under the lock, for every object that is new, changed or gone.
func watch[T any](p *Controller, informer cache.SharedIndexInformer, set func(o T, exists bool)) error {
	update := func(o any, exists bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		set(o.(T), exists)
		select {
		case p.changed <- struct{}{}:
		default:
		}
	}
	r, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { update(o, true) },
		UpdateFunc: func(_, o any) { update(o, true) },
		DeleteFunc: func(o any) {
			if gone, ok := o.(cache.DeletedFinalStateUnknown); ok {
				o = gone.Obj
			}
			update(o, false)
		},
	})
	if err == nil {
		p.synced = append(p.synced, r.HasSyncedChecker())
	}
	return err
}

// setPod updates a pod in the model. The addresses of this node's pods are those of their
// attachments: the API learns them later, and may name one that another pod has by now. A
// pod that is attached counts until its network is gone, also after its deletion.
func (p *Controller) setPod(o *v1.Pod, exists bool) {
	id := idOf(o)
	var pod *Pod
	if exists {
		pod = podOf(o, p.config.Node)
	}
	a, attached := p.attached[id]
	switch {
	case attached && pod == nil:
		return
	case attached:
		pod.Addrs = a.Addrs
	case pod != nil && pod.Local:
		pod.Addrs = nil
	}
	p.setModels(id, pod)
}

func (p *Controller) setModels(id string, pod *Pod) {
	for _, m := range p.models {
		m.SetPod(id, pod)
	}
}

func (p *Controller) setPolicy(o *networking.NetworkPolicy, exists bool) {
	namespace, name := o.Namespace, o.Name
	if !exists {
		o = nil
	}
	for _, m := range p.models {
		if err := m.SetPolicy(namespace, name, o); err != nil {
			p.config.Log.Error("A network policy is not enforced", "namespace", namespace, "name", name, "err", err)
		}
	}
}

// Run enforces the policies until ctx ends. The table stays.
func (p *Controller) Run(ctx context.Context) error {
	if !cache.WaitFor(ctx, "", p.synced...) {
		return nil
	}
	for first := true; ; first = false {
		p.mu.Lock()
		err := p.apply()
		p.mu.Unlock()
		if err != nil {
			p.config.Log.Warn("Network policies are not in force yet", "err", err) // the filter tries again
		}
		if first {
			close(p.ready)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-p.changed:
		}
	}
}

// apply hands over what changed in the models, in one transaction. The caller holds the lock.
func (p *Controller) apply() error {
	var changes []*nft.Change
	for _, m := range p.models {
		if c := m.Changes(); !c.Empty() {
			changes = append(changes, c)
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return p.config.Filter.Apply(changes...)
}

// Attachment is a pod that has a network on this node.
type Attachment struct {
	Sandbox   string
	ID        string // UID of the pod
	Namespace string
	Name      string
	Labels    map[string]string
	Static    bool // from a manifest: it must run before anything is known of the API
	Addrs     []netip.Addr
}

// Restore adds the pods that an earlier run attached. It must be called before Run.
func (p *Controller) Restore(all []Attachment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range all {
		p.attach(a)
	}
}

// Attach has the policies apply to a pod before its first packet.
func (p *Controller) Attach(ctx context.Context, a Attachment) error {
	if !a.Static {
		select {
		case <-p.ready:
		case <-ctx.Done():
			return fmt.Errorf("network policies of pod %s/%s: %w", a.Namespace, a.Name, ctx.Err())
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.attach(a)
	select {
	case <-p.ready:
		return p.apply()
	default:
		return nil // Run applies it all
	}
}

func (p *Controller) attach(a Attachment) {
	pod := Pod{ID: a.ID, Namespace: a.Namespace, Name: a.Name, Labels: a.Labels}
	if known := p.models[0].pods[a.ID]; known != nil {
		pod = *known
	}
	pod.Local, pod.Addrs = true, a.Addrs
	p.attached[a.ID] = a
	p.setModels(a.ID, &pod)
}

// Detach must be called before the network of a sandbox is removed.
func (p *Controller) Detach(sandbox string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, a := range p.attached {
		if a.Sandbox == sandbox {
			delete(p.attached, id)
			p.setModels(id, nil)
		}
	}
	select {
	case <-p.ready:
		return p.apply()
	default:
		return nil
	}
}
