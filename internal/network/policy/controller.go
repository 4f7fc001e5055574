//go:build linux

package policy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	networkingclient "k8s.io/client-go/kubernetes/typed/networking/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/sys/pace"
)

// PacketFilter keeps the desired rules installed in the kernel.
type PacketFilter interface {
	Apply(...*nft.Change) error
}

// Config configures a Controller. All fields but Drops and SubjectsFile are required.
type Config struct {
	ClusterID string
	Node      string
	Informers informer.Factory                       // for NetworkPolicies and Namespaces
	Pods      cache.SharedIndexInformer              // pods on all nodes
	API       networkingclient.NetworkPoliciesGetter // for what the informers may not have yet
	DNS       []Resolver                             // one per IP family of the cluster
	Filter    PacketFilter
	Drops     nft.Log
	Recorder  record.EventRecorder
	Log       *slog.Logger
	// SubjectsFile keeps across reboots which pods the policies select, so that static pods know whether to wait for them.
	SubjectsFile string
}

// Controller keeps the nftables table in sync with the NetworkPolicies.
type Controller struct {
	config   Config
	synced   []cache.DoneChecker
	changed  chan struct{}
	ready    chan struct{} // closed once the first table is applied
	subjects *subjects
	copies   *copies

	mu       sync.Mutex            // guards models and attached, and serializes calls to Filter
	models   []*Model              // one per IP family
	attached map[string]Attachment // the pods with a network on this node, by ID
}

// New returns a Controller and registers its informer handlers. Policies are not enforced until Run is called.
func New(c Config) (*Controller, error) {
	hasSources := c.Informers != nil && c.Pods != nil && c.API != nil
	if c.ClusterID == "" || c.Node == "" || !hasSources || len(c.DNS) == 0 || c.Filter == nil || c.Recorder == nil || c.Log == nil {
		return nil, errors.New("networkpolicy: all fields of Config are required")
	}
	p := &Controller{config: c, changed: make(chan struct{}, 1), ready: make(chan struct{}), attached: map[string]Attachment{}}
	p.subjects = loadSubjects(c.SubjectsFile)
	p.copies = newCopies(c.API)
	for _, dns := range c.DNS {
		family := nft.FamilyOf(dns.Addr)
		m := NewModel(nft.TableID{Family: family.Table, Name: "proa-policy-" + c.ClusterID}, family, dns)
		m.LogDrops(c.Drops)
		p.models = append(p.models, m)
	}
	return p, errors.Join(
		watch(p, informer.Namespaces(c.Informers).Informer(), p.setNamespace),
		watch(p, c.Pods, p.setPod),
		watch(p, informer.NetworkPolicies(c.Informers).Informer(), p.setPolicy),
	)
}

// watch registers a callback for every added, updated or deleted object.
func watch[T metav1.Object](p *Controller, informer cache.SharedIndexInformer, set func(o T, exists bool)) error {
	update := func(o any, exists bool) {
		object := o.(T)
		contain.Do("networkpolicy", cache.MetaObjectToName(object).String(), func() { set(object, exists) })
		pace.Wake(p.changed)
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

// setPod updates a pod in the model. For a local pod it uses the addresses that were passed to Attach, because the API
// lags behind and may list an address that has been reassigned. An attached pod stays in the model until it is
// detached, even after its deletion.
func (p *Controller) setPod(o *v1.Pod, exists bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := idOf(o)
	var pod *Pod
	if exists {
		pod = podOf(o, p.config.Node)
	}
	a, attached := p.attached[id]
	switch {
	// A pod that still has a network on this node must stay in the model. Ignore its deletion from the API, and ignore
	// a mirror pod with the same ID on another node.
	case attached && (pod == nil || !pod.Local):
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

func (p *Controller) setNamespace(o *v1.Namespace, exists bool) {
	var labels map[string]string
	if exists {
		labels = o.Labels
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.models {
		m.SetNamespace(o.Name, labels)
	}
	p.copies.setNamespace(o, exists)
}

// setPolicy adds, updates or removes a NetworkPolicy. It compiles the policy before taking the lock, so that a large
// policy does not delay the start of pods.
func (p *Controller) setPolicy(o *networking.NetworkPolicy, exists bool) {
	p.subjects.set(o, exists)
	compiled := make([]*policy, len(p.models))
	var failure error
	for i, m := range p.models {
		if exists {
			var err error
			compiled[i], err = m.compile(o)
			failure = cmp.Or(failure, err)
		}
	}
	if failure != nil {
		p.reject(o, failure)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, m := range p.models {
		m.setCompiled(o.Namespace, o.Name, compiled[i])
	}
	p.copies.setPolicy(o, exists)
}

func (p *Controller) reject(o *networking.NetworkPolicy, reason error) {
	p.config.Log.Warn("Rejected the rules of a network policy; it now allows no connections", "namespace", o.Namespace, "name", o.Name, "err", reason)
	p.config.Recorder.Eventf(o, v1.EventTypeWarning, "RulesRejected", "The policy isolates its pods and allows no connections: %v", reason)
}

// Run enforces the policies until ctx is canceled. The table remains in place after it returns.
func (p *Controller) Run(ctx context.Context) error {
	if !cache.WaitFor(ctx, "", p.synced...) {
		return nil
	}
	for first := true; ; first = false {
		p.mu.Lock()
		err := p.apply()
		p.mu.Unlock()
		if err != nil {
			p.config.Log.Warn("Failed to apply network policies; retrying", "err", err) // the packet filter retries on its own
		}
		if first {
			close(p.ready)
		}
		if err := p.subjects.save(); err != nil {
			p.config.Log.Warn("Failed to save which pods the network policies select", "err", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-p.changed:
		}
	}
}

// apply submits the pending nftables changes of all IP families in one transaction. It calls Filter.Apply even if there
// are no new changes, so that earlier failed changes are retried and their error is returned. The caller must hold
// p.mu.
func (p *Controller) apply() error {
	changes := make([]*nft.Change, len(p.models))
	for i, m := range p.models {
		changes[i] = m.Changes()
		for _, o := range m.takeOverBudget() {
			p.reject(o, errOverBudget)
		}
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
	Static    bool // static pod, which may start before the informers sync
	InAPI     bool // neither static, nor started through the CRI alone, so its namespace exists
	Addrs     []netip.Addr
}

// Restore adds the pods that a previous run attached. It must be called before Run.
func (p *Controller) Restore(all []Attachment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range all {
		p.attach(a)
	}
}

// Attach applies the policies to a pod before it sends its first packet. It waits until they are known, unless the pod is
// static and none of the last known ones selects it.
func (p *Controller) Attach(ctx context.Context, a Attachment) error {
	if !a.Static || p.subjects.selected(a) {
		select {
		case <-p.ready:
		case <-ctx.Done():
			return fmt.Errorf("wait for the network policies of pod %s/%s from the API server: %w", a.Namespace, a.Name, ctx.Err())
		}
	}
	if a.InAPI {
		if err := p.copies.await(ctx, a.Namespace); err != nil {
			return fmt.Errorf("wait for namespace %s and its network policies from the API server: %w", a.Namespace, err)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.attach(a)
	select {
	case <-p.ready:
		return p.apply()
	default:
		return nil // Run applies pending changes when it becomes ready
	}
}

func (p *Controller) attach(a Attachment) {
	id := podID(a.Namespace, a.Name, a.ID)
	pod := Pod{ID: id, Namespace: a.Namespace, Name: a.Name, Labels: a.Labels}
	if known := p.models[0].pods[id]; known != nil && known.Local {
		pod = *known
	}
	pod.Local, pod.Addrs = true, a.Addrs
	p.attached[id] = a
	p.setModels(id, &pod)
}

// Detach stops enforcing policies for a sandbox. It must be called before the sandbox's network is removed.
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
