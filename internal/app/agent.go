package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/controlplane/controllers/noderange"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/network/podnet"
)

const (
	// podCIDRTimeout limits the wait for the node's pod CIDR, which the server allocates;
	// it is requested every podCIDRInterval.
	podCIDRTimeout  = time.Minute
	podCIDRInterval = 50 * time.Millisecond
	// defaultServiceCIDRName is the name of the ServiceCIDR that every cluster has.
	defaultServiceCIDRName = "kubernetes"
)

// startAgent runs this machine as a node of a cluster whose control plane is elsewhere. The results
// of joining are on disk, so the node starts and its pods go on while the server is unreachable.
func (s *server) startAgent(ctx context.Context, components *errgroup.Group) (err error) {
	began := time.Now()
	s.config.Progress("Joining the cluster at " + s.cluster.Server)
	want := s.config.Join
	s.member, err = join.Open(ctx, join.Config{
		Dir: s.layout.Join(), Server: s.cluster.Server, Node: s.cluster.Node, Token: want.Token, CAHash: want.CAHash,
	})
	if err != nil {
		return err
	}
	components.Go(func() error { s.member.SuperviseServer(ctx, s.log); return nil })
	if err := s.registerNode(ctx); err != nil {
		return err
	}
	if err := s.member.StartRotation(ctx, s.cluster.nodeAddr()); err != nil {
		return err
	}
	s.config.Progress("Starting the keeper and the image store")
	s.findPrimary()
	if err := s.listenKubelet(); err != nil {
		return err
	}
	var g errgroup.Group
	g.Go(s.openNetwork)
	if s.config.CRISocket == "" {
		g.Go(func() error { return s.openRuntime(ctx) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	clients, err := s.newAgentClients(ctx)
	if err != nil {
		return err
	}
	port, keep := s.member.ServerPort(), s.member.SetServers
	if err := s.followServers(ctx, clients, components, port, keep); err != nil {
		return err
	}
	if err := s.startNodeComponents(ctx, clients, components); err != nil {
		return err
	}
	s.log.Info("Node is ready", "after", time.Since(began))
	s.started(ctx, components)
	return nil
}

// registerNode creates the Node object when the machine joins, and stores the address ranges that
// the server returns.
func (s *server) registerNode(ctx context.Context) error {
	if s.cluster.Pods.IsValid() {
		return nil
	}
	api, err := kubernetes.NewForConfig(s.member.Config())
	if err != nil {
		return err
	}
	// Save the name before the Node is created, so that the node is recognized after a
	// crash in between. The server checked that the name is free when it signed the
	// certificate.
	if err := s.cluster.save(s.layout.Cluster()); err != nil {
		return err
	}
	node, err := s.waitForPodCIDR(ctx, api)
	if err != nil {
		return err
	}
	own, err := parseRanges(node.Spec.PodCIDRs)
	if err != nil {
		return fmt.Errorf("the server allocated an invalid pod CIDR: %w", err)
	}
	clusters, err := parseRanges(strings.Split(node.Annotations[noderange.Annotation], ","))
	if err == nil && len(clusters) != len(own) {
		err = fmt.Errorf("the node has %d", len(own))
	}
	if err != nil {
		return fmt.Errorf("the node's annotation with the cluster's pod CIDRs is not valid: %w", err)
	}
	services, err := s.serviceCIDRs(ctx)
	if err != nil {
		return err
	}
	if s.cluster.Ranges, err = podnet.RangesOf(clusters, services); err != nil {
		return fmt.Errorf("address ranges of the cluster: %w", err)
	}
	s.cluster.setPodRanges(own)
	return s.cluster.save(s.layout.Cluster())
}

// waitForPodCIDR returns the Node once the server has allocated its pod CIDR.
func (s *server) waitForPodCIDR(ctx context.Context, api kubernetes.Interface) (*v1.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, podCIDRTimeout)
	defer cancel()
	wanted := &v1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: s.cluster.Node, Labels: s.settings.Register.Labels, Annotations: s.podsAnnotation()},
		Spec:       v1.NodeSpec{Taints: s.settings.Register.Taints},
	}
	if _, err := api.CoreV1().Nodes().Create(ctx, wanted, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
		return nil, fmt.Errorf("register the node: %w", err)
	}
	for {
		node, err := api.CoreV1().Nodes().Get(ctx, s.cluster.Node, metav1.GetOptions{})
		if err == nil && node.Spec.PodCIDR != "" {
			return node, nil
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(errors.New("the server has not allocated a pod CIDR to the node; see the server's log"), err)
		case <-time.After(podCIDRInterval):
		}
	}
}

func (s *server) serviceCIDRs(ctx context.Context) ([]netip.Prefix, error) {
	api, err := kubernetes.NewForConfig(s.member.ServicesConfig())
	if err != nil {
		return nil, err
	}
	r, err := api.NetworkingV1().ServiceCIDRs().Get(ctx, defaultServiceCIDRName, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read the cluster's service CIDR: %w", err)
	}
	return parseRanges(r.Spec.CIDRs)
}

// parseRanges returns one or two ranges.
func parseRanges(texts []string) (ranges []netip.Prefix, err error) {
	if len(texts) == 0 || len(texts) > 2 {
		return nil, fmt.Errorf("%q: want one range, or one for each IP family", texts)
	}
	for _, text := range texts {
		r, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, err
		}
		ranges = append(ranges, r)
	}
	return ranges, nil
}

// newAgentClients returns clients whose pod cache has only the pods of this node: the API server does not
// let a node list others.
func (s *server) newAgentClients(ctx context.Context) (*kubeClients, error) {
	own, err := kubernetes.NewForConfig(s.member.Config())
	if err != nil {
		return nil, err
	}
	services, err := kubernetes.NewForConfig(s.member.ServicesConfig())
	if err != nil {
		return nil, err
	}
	shared := informers.NewSharedInformerFactoryWithOptions(services, 0, informers.WithTransform(dropManagedFields))
	shared.InformerFor(&v1.Pod{}, func(_ kubernetes.Interface, resync time.Duration) cache.SharedIndexInformer {
		return coreinformers.NewFilteredPodInformer(own, metav1.NamespaceAll, resync, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc},
			func(o *metav1.ListOptions) {
				o.FieldSelector = fields.OneTermEqualSelector("spec.nodeName", s.cluster.Node).String()
			})
	})
	clients, err := newKubeClients(ctx, nodeProgram, s.member.Config(), informer.Of(shared), nil)
	if err != nil {
		return nil, err
	}
	clients.services = services
	return clients, nil
}

// followServers passes the addresses of the cluster's servers to keep at each change, until ctx
// ends.
func (s *server) followServers(ctx context.Context, clients *kubeClients, components *errgroup.Group, port string, keep func(addrs []string) error) error {
	nodes := informer.Nodes(clients.informers)
	changed := make(chan struct{}, 1)
	notify := func(any) {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	addrsOf := func(node any) []string {
		n, ok := node.(*v1.Node)
		if !ok {
			return []string{""} // a node that was deleted unseen, which may have been a server
		}
		return serverAddrs([]*v1.Node{n}, port)
	}
	registration, err := nodes.Informer().AddEventHandler(cache.FilteringResourceEventHandler{
		FilterFunc: func(node any) bool { return len(addrsOf(node)) > 0 },
		Handler: cache.ResourceEventHandlerFuncs{
			AddFunc: notify, DeleteFunc: notify,
			UpdateFunc: func(old, current any) {
				if !slices.Equal(addrsOf(old), addrsOf(current)) { // most updates are heartbeats
					notify(current)
				}
			},
		},
	})
	if err != nil {
		return err
	}
	components.Go(func() error {
		if !cache.WaitFor(ctx, "", registration.HasSyncedChecker()) {
			return nil
		}
		for {
			all, err := nodes.Lister().List(labels.Everything())
			if err == nil {
				err = keep(serverAddrs(all, port))
			}
			if err != nil {
				s.log.Warn("Failed to save the list of the cluster's servers", "err", err)
			}
			select {
			case <-ctx.Done():
				return nil
			case <-changed:
			}
		}
	})
	return nil
}

// serverAddrs returns where machines reach the API servers on the given nodes. A server that
// has always been alone does not say where it is.
func serverAddrs(nodes []*v1.Node, port string) (addrs []string) {
	for _, n := range nodes {
		_, isServer := n.Labels[controlPlaneRole]
		if machine := n.Annotations[podnet.MachineAnnotation]; isServer && machine != "" {
			addrs = append(addrs, net.JoinHostPort(machine, port))
		}
	}
	slices.Sort(addrs)
	return addrs
}

// dropManagedFields removes managed fields from cached objects, since no component reads them.
func dropManagedFields(obj any) (any, error) {
	if m, ok := obj.(metav1.Object); ok {
		m.SetManagedFields(nil)
	}
	return obj, nil
}
