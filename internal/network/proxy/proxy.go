package proxy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/portowner"
	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/proxy/localhost"
	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// syncDelay is how long changes are batched before they are applied.
	syncDelay = 5 * time.Millisecond
	// Deciding who owns the ports takes time for each Service, changed or not. Changes are therefore batched ownersPace times
	// as long as that took, up to maxSyncDelay, so that a burst of them does not cost quadratic time.
	ownersPace   = 15
	maxSyncDelay = 500 * time.Millisecond
	// retryDelay is the backoff after the kernel rejects a transaction.
	retryDelay = time.Second
	// usedPortsPeriod is how often the proxy checks which ports the host's processes listen on.
	usedPortsPeriod = 30 * time.Second
)

// byService is the name of our index of the shared EndpointSlice informer.
const byService = "proxy.service"

// PacketFilter keeps the desired rules installed in the kernel.
type PacketFilter interface {
	Apply(...*nft.Change) error
}

// Config configures a Proxy. Validate lists the required fields.
type Config struct {
	Rejects   nft.Log // logs connections to cluster IPs that reach no endpoint; optional
	ClusterID string
	Node      string
	Pods      []netip.Prefix // cluster CIDRs, at least one per IP family
	Services  []netip.Prefix // Service CIDRs; they determine the IP families
	// ReservedPorts are the TCP ports of the API server, the node API and etcd. Services cannot use them on node
	// addresses.
	ReservedPorts []uint16
	// APIServers are the addresses by which this node reaches a control plane on other hosts.
	APIServers []netip.AddrPort
	// Etcd has the addresses of an external etcd.
	Etcd []netip.AddrPort
	// Localhost serves the ports of load balancers on the loopback addresses.
	Localhost *localhost.Forwarder
	// HostAnnotation is the key of the Node annotation that holds the IP address of the node's host. An annotation is
	// needed because status.addresses need not list that address.
	HostAnnotation string
	// Public is this host's own setting for load balancers. It applies until a server's Node has announced one.
	Public bool
	// Server is set on a server. If it is not Public, that holds even while its Node is out of date, as after a restore.
	Server bool
	// Floating is the value of Node.Floating.
	Floating netip.Addr
	// CutOff, if set, reports whether the node reaches no other host. Its health checks then fail.
	CutOff func() bool
	// ListenAddrs are the addresses of node ports and health checks; nil means all.
	ListenAddrs []netip.Addr
	// MetricsElsewhere is set if the caller serves MetricsHandler, instead of ServeStatus.
	MetricsElsewhere bool
	// Replaced leaves all Services to another proxy, as the label service.kubernetes.io/service-proxy-name does for one.
	Replaced bool
	// Mapped is the value of Node.Mapped.
	Mapped    map[ProtocolPort]bool
	Filter    PacketFilter
	Informers informer.Factory
	Recorder  record.EventRecorder
	Log       *slog.Logger
}

// Validate returns an error that names the invalid field.
func (c Config) Validate() error {
	switch {
	case c.ClusterID == "" || c.Node == "":
		return errors.New("proxy: ClusterID and Node are required")
	case len(c.Pods) == 0 || len(c.Services) == 0:
		return errors.New("proxy: pod CIDRs (Pods) and Service CIDRs (Services) are required")
	case c.Filter == nil || c.Informers == nil || c.Recorder == nil || c.Log == nil:
		return errors.New("proxy: Filter, Informers, Recorder and Log are required")
	}
	return nil
}

// Proxy keeps the nftables tables in sync with the Services.
type Proxy struct {
	config   Config
	models   []*model // one per IP family
	health   *healthServers
	services corelisters.ServiceLister
	nodes    corelisters.NodeLister
	pods     corelisters.PodLister
	slices   cache.Indexer
	podsOn   func(node string) []*v1.Pod // only those with ports of the host
	synced   []cache.DoneChecker
	changed  chan struct{}
	applied  applied

	mu              sync.Mutex // guards the fields of this block
	changedServices map[string]bool
	allChanged      bool
	hostsChanged    bool           // some node's addresses have changed
	hostPodsChanged bool           // see hostPods
	newPods         []netip.Prefix // pending update of config.Pods, or nil
	hostAddresses   []netip.Addr
	public          bool                    // a copy of node.Public
	exposed         map[string][]Exposure   // by Service
	published       map[string][]HostSocket // by Service
	conflicts       []portowner.Conflict
	standings       standing.Table
	accused         bool

	// Used by Run only.
	node           Node
	hostPods       hostPods
	mappedPods     []*v1.Pod // this node's other pods with host ports
	owners         owners
	budgets        budgets
	resets         resets
	notOnLocalhost map[string]bool   // Services with a port that could not be opened on localhost
	rejections     map[string]string // last reported rejection, by Service
	panicked       map[string]bool   // Services whose compilation panicked and must be retried
	healthChecks   map[string]HealthCheck
	programmed     map[string]time.Time // time of the last endpoint change recorded in the metrics, by Service
	started        time.Time
}

// New returns a Proxy and registers its informer handlers.
func New(config Config) (*Proxy, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	endpoints := informer.EndpointSlices(config.Informers).Informer()
	if err := endpoints.AddIndexers(cache.Indexers{byService: func(o any) ([]string, error) { return []string{serviceOf(o)}, nil }}); err != nil {
		return nil, fmt.Errorf("proxy: %w", err)
	}
	p := &Proxy{
		config: config, services: informer.Services(config.Informers).Lister(), nodes: informer.Nodes(config.Informers).Lister(), slices: endpoints.GetIndexer(),
		health:  newHealthServers(config.ListenAddrs, config.isCutOff, config.Log),
		changed: make(chan struct{}, 1), changedServices: map[string]bool{}, allChanged: true, hostsChanged: true,
		public: config.Public, exposed: map[string][]Exposure{}, published: map[string][]HostSocket{},
		rejections: map[string]string{}, panicked: map[string]bool{}, notOnLocalhost: map[string]bool{},
		owners:       owners{services: map[string][]portowner.Claim{}},
		healthChecks: map[string]HealthCheck{}, programmed: map[string]time.Time{}, started: time.Now(),
	}
	p.pods = informer.Pods(config.Informers).Lister()
	p.resets = newResets(p.notify)
	if config.Replaced { // the tables remain, so that they replace those of an earlier run
		p.services = corelisters.NewServiceLister(cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil))
	}
	for _, f := range []*nft.Family{nft.IPv4, nft.IPv6} {
		if len(f.Only(config.Services)) > 0 {
			m := newModel(tableID(f, config.ClusterID), f, config.Pods, config.ReservedPorts...)
			m.bindNodePorts(config.ListenAddrs)
			m.logRejects(config.Rejects)
			p.models = append(p.models, m)
		}
	}
	return p, errors.Join(
		p.watch(informer.Services(config.Informers).Informer(), func(o any) { p.markChanged(keyOf(o.(*v1.Service))) }),
		p.watch(endpoints, func(o any) { p.markChanged(serviceOf(o)) }),
		p.watchNodes(informer.Nodes(config.Informers).Informer()),
		p.watchHostPods(informer.Pods(config.Informers).Informer()),
		p.watchOwnPods(informer.Pods(config.Informers).Informer()),
	)
}

// watchNodes triggers a sync when a Node changes. It ignores updates that change neither addresses nor zone, such as
// heartbeats.
func (p *Proxy) watchNodes(i cache.SharedIndexInformer) error {
	touch := func(any) {
		p.mu.Lock()
		p.hostsChanged = true
		p.mu.Unlock()
		p.notify()
	}
	r, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: touch, DeleteFunc: touch,
		UpdateFunc: func(before, after any) {
			old, now := before.(*v1.Node), after.(*v1.Node)
			moved := old.Annotations[p.config.HostAnnotation] != now.Annotations[p.config.HostAnnotation]
			moved = moved || !slices.Equal(old.Status.Addresses, now.Status.Addresses) || !slices.Equal(old.Spec.PodCIDRs, now.Spec.PodCIDRs)
			if moved || !nodeOf(old).equal(nodeOf(now)) || !nodemeta.SameExposure(old, now) {
				touch(after)
			}
		},
	})
	if err == nil {
		p.synced = append(p.synced, r.HasSyncedChecker())
	}
	return err
}

func keyOf(s *v1.Service) string { return s.Namespace + "/" + s.Name }

func serviceOf(o any) string {
	s := o.(*discovery.EndpointSlice)
	return s.Namespace + "/" + s.Labels[discovery.LabelServiceName]
}

func (p *Proxy) watch(i cache.SharedIndexInformer, touch func(any)) error {
	r, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: touch,
		UpdateFunc: func(before, after any) {
			touch(before) // if an EndpointSlice moved between Services, resync its old Service too
			touch(after)
		},
		DeleteFunc: func(o any) {
			if gone, ok := o.(cache.DeletedFinalStateUnknown); ok {
				o = gone.Obj
			}
			touch(o)
		},
	})
	if err == nil {
		p.synced = append(p.synced, r.HasSyncedChecker())
	}
	return err
}

func (p *Proxy) markChanged(service string) {
	p.mu.Lock()
	p.changedServices[service] = true
	p.mu.Unlock()
	p.notify()
}

func (p *Proxy) notify() { pace.Wake(p.changed) }

// Run applies changes until ctx is canceled. The rules remain in place, so connections survive a server restart.
func (p *Proxy) Run(ctx context.Context) error {
	defer p.health.close()
	if p.config.Localhost != nil {
		defer p.config.Localhost.Close()
	}
	if !cache.WaitFor(ctx, "", p.synced...) {
		return nil
	}
	again := time.NewTicker(usedPortsPeriod)
	defer again.Stop()
	p.notify()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-again.C:
			p.retry()
			continue
		case <-p.changed:
		}
		err := p.sync()
		wait := min(max(syncDelay, ownersPace*p.owners.took), maxSyncDelay)
		p.applied.set(err)
		if err != nil {
			p.config.Log.Warn("Applying the services failed", "err", err)
			p.notify()
			wait = retryDelay
		}
		if !pace.Sleep(ctx, wait) {
			return nil
		}
	}
}

// retry requeues the Services whose rules are incomplete because of a panic or port conflict. It runs periodically,
// because no event signals that such a problem is resolved.
func (p *Proxy) retry() {
	for key := range p.panicked {
		p.markChanged(key)
	}
	clear(p.panicked)
	if len(p.owners.services)+len(p.mappedPods) > 0 {
		p.owners.stale = true
		p.notify()
	}
	for key := range p.notOnLocalhost {
		p.markChanged(key)
	}
}

// sync compiles the changed Services and applies the result.
func (p *Proxy) sync() error {
	began := time.Now()
	keys, err := p.takeChanged()
	if err != nil {
		return err
	}
	reading := time.Now()
	affected := p.updateOwners(keys)
	p.owners.took = time.Since(reading)
	for _, key := range p.updateBudgets(affected) {
		if !contain.Do("proxy", key, func() { p.compile(key) }) {
			p.panicked[key] = true
		}
	}
	deciding := time.Now()
	p.decideOwners()
	p.owners.took += time.Since(deciding)
	p.syncHealth()
	if p.config.Localhost != nil {
		p.config.Localhost.Prune()
	}
	p.prepareResets(len(keys) > 0, began)
	err = errors.Join(apply(p.config.Filter, p.models)...)
	syncDuration.Observe(time.Since(began).Seconds())
	if err == nil {
		p.countProgrammed(keys)
		p.sweep(began)
	}
	return err
}

// apply submits the models' pending changes in one transaction. Stale UDP conntrack entries are deleted only
// afterwards, when the old rules can no longer create new ones.
func apply(filter PacketFilter, models []*model) (failed []error) {
	changes := make([]*nft.Change, len(models))
	for i, m := range models {
		changes[i] = m.changes()
	}
	if err := filter.Apply(changes...); err != nil {
		return []error{err}
	}
	for _, m := range models {
		failed = append(failed, m.deleteStaleFlows())
	}
	return failed
}

// takeChanged returns the keys of the Services that need recompiling, and clears the pending changes. A change to this
// Node affects all Services. A change to the reserved addresses (see Protected) or to the hostNetwork pods affects
// the Services with external addresses.
func (p *Proxy) takeChanged() (keys []string, err error) {
	node := Node{Name: p.config.Node}
	if n, err := p.nodes.Get(p.config.Node); err == nil {
		node = nodeOf(n)
	}
	p.mu.Lock()
	dirty, all, hosts := p.changedServices, p.allChanged || !p.node.equal(node), p.hostsChanged
	p.changedServices, p.allChanged, p.hostsChanged = map[string]bool{}, false, false
	pods := p.newPods
	p.newPods = nil
	node.HostAddresses = p.hostAddresses
	node.Standings = p.standings
	node.accused = p.accused
	node.Floating = p.config.Floating
	p.mu.Unlock()
	if changes := standing.Changes(p.node.Standings, node.Standings); len(changes) > 0 {
		p.resets.due = true
		for _, key := range p.servicesOn(changes) {
			dirty[key] = true
		}
	}
	if pods != nil {
		p.config.Pods = pods
		for _, m := range p.models {
			m.setPods(pods)
		}
	}
	node.Protected, node.Public, node.Mapped = p.node.Protected, p.node.Public, p.config.Mapped
	external := !slices.Equal(node.HostAddresses, p.node.HostAddresses)
	if hosts || dirty[apiService] {
		nodes, err := p.nodes.List(labels.Everything())
		if err != nil {
			return nil, err
		}
		node.Protected = protectedOf(p.config, nodes, p.slicesOf(apiService))
		for _, m := range p.models {
			m.setOtherHosts(otherHosts(nodes, node))
		}
		node.Public = p.updatePublic(nodes)
		external = external || node.Public != p.node.Public || !node.Protected.equal(p.node.Protected)
	}
	p.node = node
	external = p.updateHostPods() || external
	if all || external {
		services, err := p.services.List(labels.Everything())
		if err != nil {
			return nil, err
		}
		for _, s := range services {
			if all || s.Spec.Type != v1.ServiceTypeClusterIP || len(s.Spec.ExternalIPs) > 0 {
				dirty[keyOf(s)] = true
			}
		}
	}
	return slices.Collect(maps.Keys(dirty)), nil
}

// compile updates the models with the current rules of a service.
func (p *Proxy) compile(key string) {
	namespace, name, _ := cache.SplitMetaNamespaceKey(key)
	s, err := p.services.Services(namespace).Get(name)
	if err != nil {
		s = &v1.Service{} // the Service was deleted; an empty Service compiles to no rules
	}
	node := p.node
	rivals, undeclared := p.rivalsOf(s)
	node.Rivals = rivals
	rules := p.rulesOf(key, s, node)
	p.owners.setClaims(key, slices.Concat(rules.Claims, undeclared))
	p.report(key, s, rules.Rejected)
	order := s.CreationTimestamp.UTC().Format(time.RFC3339) + " " + key
	for _, m := range p.models {
		m.setService(key, order, rules)
	}
	p.serveOnLocalhost(key, s)
	p.recordExposed(key, rules)
	delete(p.healthChecks, key)
	if rules.HealthCheck != nil {
		p.healthChecks[key] = *rules.HealthCheck
	}
}

// report emits a warning event if a Service's rules were rejected, unless the same reason was already reported.
func (p *Proxy) report(key string, s *v1.Service, rejected error) {
	if rejected == nil {
		delete(p.rejections, key)
	} else if text := rejected.Error(); p.rejections[key] != text {
		p.rejections[key] = text
		p.config.Recorder.Eventf(s, v1.EventTypeWarning, "RulesRejected", "On node %s, %s", p.node.Name, text)
	}
}

func (p *Proxy) slicesOf(key string) []*discovery.EndpointSlice {
	objects, err := p.slices.ByIndex(byService, key)
	if err != nil {
		return nil // unreachable: New adds the index
	}
	all := make([]*discovery.EndpointSlice, len(objects))
	for i, o := range objects {
		all[i] = o.(*discovery.EndpointSlice)
	}
	return all
}

func (p *Proxy) syncHealth() {
	want := map[uint16]HealthCheck{}
	for _, h := range p.healthChecks {
		want[h.Port] = h
	}
	p.health.sync(want)
}
