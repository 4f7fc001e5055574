// Package collect fills a snapshot, from a live cluster or from the output of `kubectl cluster-info dump`. It never
// reads the values of Secrets and ConfigMaps, and records what it could not read.
package collect

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/url"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/diagnose/why/finding"
	"github.com/proa-project/proa/internal/diagnose/why/snapshot"
	"github.com/proa-project/proa/internal/kube/nodemeta"
)

// Source is a live cluster or a dump.
type Source interface {
	// Snapshot returns what has been read so far.
	Snapshot() *snapshot.Snapshot
	// Fetch adds some of the needs to the snapshot. It returns false if there is nothing left that it can add.
	Fetch(context.Context, snapshot.Needs) bool
	// AddGaps records in a diagnosis the needs that remain.
	AddGaps(*finding.Diagnosis, snapshot.Needs)
}

var _, _ Source = (*Session)(nil), (*Dump)(nil)

const (
	readTimeout   = 20 * time.Second
	parallelReads = 16
	// podQueryTimeout covers all the requests for one pod's report, sockets, observations and logs.
	podQueryTimeout = 2 * connect.Timeout
	// Nodes are queried even if their pods look healthy, so that must not take long.
	nodeQueryTimeout = 3 * time.Second
)

// topic is a kind of query, with the number of them that one diagnosis may make.
type topic struct {
	name  string
	limit int
}

var (
	lists     = topic{"objects", math.MaxInt}
	failing   = topic{"failing pods", 300}
	running   = topic{"logs of ready pods", 100}
	listeners = topic{"sockets", 300}
	storage   = topic{"pods' storage", 100}
	observed  = topic{"records of Jobs", 300}
	lostFiles = topic{"nodes", 2 * parallelReads}
	usage     = topic{"nodes' volumes", 300}
	servers   = topic{"servers", 1}
)

// Session reads from a live cluster for one diagnosis.
type Session struct {
	Catalog Catalog
	API     kubernetes.Interface
	cluster *connect.Cluster

	queries errgroup.Group
	asked   map[topic]sets.Set[any] // so that no query is repeated
	started int
	skipped sets.Set[string] // the topics that have reached their limit

	mu         sync.Mutex // guards the fields below, which concurrent queries update
	known      *snapshot.Snapshot
	listErrors map[snapshot.List]error
	gaps       map[types.UID][]finding.Unchecked // by pod, or ""
	timeouts   map[string]error                  // by node
}

// Open discovers the cluster's kinds, and starts with an empty snapshot.
func Open(ctx context.Context, cluster *connect.Cluster) (*Session, error) {
	if err := cluster.RequireAPI(); err != nil {
		return nil, err
	}
	if err := Identify(ctx, cluster); err != nil {
		return nil, err
	}
	api, err := kubernetes.NewForConfig(cluster.BulkConfig())
	if err != nil {
		return nil, err
	}
	resources, err := discover(ctx, cluster)
	if err != nil {
		return nil, err
	}

	s := &Session{
		cluster: cluster, API: api, Catalog: resources, known: snapshot.New(time.Now(), resources.Kinds()),
		asked: map[topic]sets.Set[any]{}, skipped: sets.New[string](),
		listErrors: map[snapshot.List]error{}, gaps: map[types.UID][]finding.Unchecked{}, timeouts: map[string]error{},
	}
	s.known.Foreign = cluster.Foreign()
	s.queries.SetLimit(parallelReads)
	return s, nil
}

// Snapshot implements [Source].
func (s *Session) Snapshot() *snapshot.Snapshot { return s.known }

// Fetch implements [Source]. It reads lists before it queries any node, because they may show that the node is down.
func (s *Session) Fetch(ctx context.Context, needs snapshot.Needs) bool {
	s.started = 0
	for l := range needs.Lists {
		s.start(lists, l, func() { s.readList(ctx, l) })
	}
	if s.started == 0 {
		s.queryNodes(ctx, needs)
	}
	_ = s.queries.Wait() // each query stores its error in the session
	return s.started > 0
}

// start runs a query in the background, unless it has run before or its topic has reached its limit.
func (s *Session) start(t topic, key any, query func()) {
	switch asked := s.asked[t]; {
	case asked.Has(key):
	case len(asked) == t.limit:
		s.skipped.Insert(t.name)
	default:
		if asked == nil {
			s.asked[t] = sets.New[any]()
		}
		s.asked[t].Insert(key)
		s.started++
		s.queries.Go(func() error { query(); return nil })
	}
}

func (s *Session) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *Session) readList(ctx context.Context, l snapshot.List) {
	if r := s.Catalog.of(l.GroupKind); r != nil {
		objects, err := s.Read(ctx, r, l.Namespace, "")
		s.locked(func() {
			if s.listErrors[l] = err; err == nil {
				s.known.Add(l, objects)
			}
		})
	}
}

func (s *Session) queryNodes(ctx context.Context, needs snapshot.Needs) {
	askAbout := func(t topic, pods []*v1.Pod, read func(context.Context, *v1.Pod) error) {
		for _, p := range pods {
			s.start(t, p.UID, func() {
				s.onNode(ctx, p.Spec.NodeName, p.UID, podQueryTimeout, func(ctx context.Context) error { return read(ctx, p) })
			})
		}
	}
	askAbout(failing, needs.Reports, s.readFailing)
	askAbout(running, needs.Running, func(ctx context.Context, p *v1.Pod) error { return s.addReport(ctx, p, nil) })
	if s.known.Foreign { // only proa serves the rest
		return
	}

	askAbout(listeners, needs.Listeners, s.readListeners)
	askAbout(storage, needs.Storage, s.readStorage)
	for _, pod := range needs.Observed {
		s.start(observed, pod, func() {
			record, gaps := readObserved(ctx, s.API, pod)
			s.locked(func() {
				s.known.Observed[pod] = record
				s.gaps[""] = append(s.gaps[""], gaps...)
			})
		})
	}
	for _, node := range needs.LostFiles {
		s.start(lostFiles, node, func() {
			s.onNode(ctx, node, "", nodeQueryTimeout, func(ctx context.Context) error {
				lost, err := s.cluster.Node(node).LostFiles(ctx)
				s.locked(func() { s.known.LostFiles[node] = lost })
				return err
			})
		})
	}
	for _, node := range needs.VolumeUsage {
		s.start(usage, node, func() { s.readVolumeUsage(ctx, node) })
	}
	if needs.Servers {
		s.start(servers, nil, func() { s.readServers(ctx) })
	}
}

// onNode runs a query, unless the node has already timed out. Its error becomes a gap of the pod.
func (s *Session) onNode(ctx context.Context, node string, pod types.UID, timeout time.Duration, query func(context.Context) error) {
	var err error
	if s.locked(func() { err = s.timeouts[node] }); err == nil {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.cluster.RequestTimeout, timeout))
		defer cancel()
		err = query(ctx)
	}
	s.locked(func() {
		s.gaps[pod] = append(s.gaps[pod], Gap(err, "details from node "+node)...)
		if errors.Is(err, context.DeadlineExceeded) && timeout == podQueryTimeout {
			s.timeouts[node] = err
		}
	})
}

func (s *Session) readFailing(ctx context.Context, p *v1.Pod) (err error) {
	var found []control.Explanation
	if p.Spec.NodeName != "" && !s.known.Foreign {
		found, err = s.cluster.Node(p.Spec.NodeName).Why(ctx, p.Namespace, p.Name)
	}
	return cmp.Or(err, s.addReport(ctx, p, found))
}

func (s *Session) addReport(ctx context.Context, p *v1.Pod, found []control.Explanation) error {
	report := matchObject(p, found)[0]
	report.StatusOnly = report.Explanation == nil
	addEvidence(ctx, s.cluster, s.API, report, s.known.Now)
	s.locked(func() {
		s.known.Reports[p.UID] = report
		s.gaps[p.UID] = append(s.gaps[p.UID], report.Gaps...)
	})
	return ctx.Err()
}

func (s *Session) readListeners(ctx context.Context, p *v1.Pod) (err error) {
	var sockets control.Listeners
	if p.Spec.NodeName != "" {
		sockets, err = s.cluster.Node(p.Spec.NodeName).Listeners(ctx, p.Namespace, p.Name)
	}
	s.locked(func() { s.known.Listeners[p.UID] = sockets })
	return err
}

// readStorage leaves no gap, because it only adds a fact.
func (s *Session) readStorage(ctx context.Context, p *v1.Pod) error {
	found, _ := s.cluster.Node(p.Spec.NodeName).Storage(ctx, p.Namespace, p.Name)
	s.locked(func() { s.known.Storage[p.UID] = found })
	return nil
}

// readVolumeUsage leaves no gap, like readStorage. Other queries report a node that does not respond.
func (s *Session) readVolumeUsage(ctx context.Context, node string) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.cluster.RequestTimeout, nodeQueryTimeout))
	defer cancel()
	found, _ := s.cluster.Node(node).VolumeUsage(ctx)
	s.locked(func() { s.known.VolumeUsage[node] = found })
}

// readServers reads the cluster's configuration, and the status of all servers, because each writes its own snapshots.
// For a while after a server has stopped, its silence is the only sign of that.
func (s *Session) readServers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.cluster.RequestTimeout, 2*nodeQueryTimeout))
	defer cancel()
	err := getJSON(ctx, s.API.Discovery().RESTClient().Get().AbsPath(control.ConfigurationPath), &s.known.Configuration)
	gaps := Gap(err, "add-ons and settings")

	var names []string
	nodes, err := s.API.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: nodemeta.ControlPlaneRole, ResourceVersion: "0"})
	for i := 0; err == nil && i < len(nodes.Items); i++ {
		names = append(names, nodes.Items[i].Name)
	}
	gaps = append(gaps, Gap(err, "servers")...)
	slices.Sort(names)

	statuses, errs := connect.OnNodes(names, func(node string) (control.Status, error) { return s.cluster.Node(node).Status(ctx) })
	for i, err := range errs {
		gaps = append(gaps, Gap(err, "the server on node "+names[i])...)
	}
	s.known.Servers = statuses
	s.locked(func() { s.gaps[""] = append(s.gaps[""], gaps...) })
}

// AddGaps implements [Source].
func (s *Session) AddGaps(d *finding.Diagnosis, needs snapshot.Needs) {
	for l, essential := range needs.Lists {
		switch r, err := s.Catalog.of(l.GroupKind), s.listErrors[l]; {
		case err == nil:
		case essential && r.Namespaced && d.Namespace != "" && l.Namespace != d.Namespace:
			d.Lack(Gap(err, r.Name+" in other namespaces")...)
		case essential:
			d.Lack(Gap(err, r.Name)...)
		}
	}
	for pod, gaps := range s.gaps {
		if !needs.Bystanders.Has(pod) {
			d.Lack(gaps...)
		}
	}
	for name := range s.skipped {
		d.Skip("too many; use -n", "some "+name)
	}
	if s.known.Foreign && len(needs.Listeners) > 0 {
		d.Skip("kubelets do not report them", "listening ports")
	}
}

// ListError returns why a list could not be read, or nil.
func (s *Session) ListError(l snapshot.List) error { return s.listErrors[l] }

// Gap describes what a request has left unknown. It returns nil if err is nil.
func Gap(err error, what string) []finding.Unchecked {
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	switch {
	case err == nil:
		return nil
	case apierrors.IsForbidden(err):
		return []finding.Unchecked{{What: []string{what}, Because: "forbidden"}}
	}
	isUnserved := apierrors.IsNotFound(err) || apierrors.IsMethodNotSupported(err) || errors.Is(err, connect.ErrNotSupported)
	return []finding.Unchecked{{What: []string{what}, Because: err.Error(), Failed: !isUnserved}}
}
