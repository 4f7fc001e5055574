package app

import (
	"context"
	"net/netip"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/tools/cache"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/controlplane/controllers/clusterdns"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/network/policy"
	"github.com/proa-project/proa/internal/runtime/cri"
)

// makePolicies creates the component that enforces NetworkPolicies. With an external runtime there
// is none: the pods' network is that of its CNI plugins, and so are the policies.
func (s *server) makePolicies(ctx context.Context, clients *kubeClients, components *errgroup.Group) (err error) {
	if s.config.CRISocket != "" {
		return nil
	}
	pods := informer.Pods(clients.informers).Informer()
	if s.member != nil { // that one has only the pods of this node
		pods = coreinformers.NewPodInformer(clients.services, metav1.NamespaceAll, 0, cache.Indexers{})
		if err := pods.SetTransform(policy.TrimPod); err != nil {
			return err
		}
	}
	s.policies, err = policy.New(policy.Config{
		ClusterID: s.layout.ID, Node: s.cluster.Node, Informers: clients.informers, Pods: pods, Filter: s.filter, Log: s.log,
		DNS: s.resolvers(),
	})
	if err == nil && s.member != nil {
		components.Go(func() error { pods.RunWithContext(ctx); return nil })
	}
	return err
}

// resolvers returns the DNS server of this node, as policies see it.
func (s *server) resolvers() (all []policy.Resolver) {
	for _, a := range s.cluster.nodeAddrs() {
		all = append(all, policy.Resolver{Namespace: clusterdns.Namespace, Labels: clusterdns.Labels(), Addr: a})
	}
	return all
}

// startPolicies enforces the policies, for the pods that run already too.
func (s *server) startPolicies(ctx context.Context, runtime *cri.Service, components *errgroup.Group) error {
	attached, err := attachedPods(ctx, runtime)
	if err != nil {
		return err
	}
	s.policies.Restore(attached)
	components.Go(func() error { return s.policies.Run(ctx) })
	return nil
}

// attachedPods returns the pods to which an earlier run has given a network.
func attachedPods(ctx context.Context, runtime *cri.Service) (all []policy.Attachment, err error) {
	list, err := runtime.ListPodSandbox(ctx, &runtimeapi.ListPodSandboxRequest{})
	if err != nil {
		return nil, err
	}
	for _, sandbox := range list.Items {
		r, err := runtime.PodSandboxStatus(ctx, &runtimeapi.PodSandboxStatusRequest{PodSandboxId: sandbox.Id})
		if err != nil {
			return nil, err
		}
		if addrs := addrsOf(r.Status.GetNetwork()); len(addrs) > 0 { // none in the node's network
			m := sandbox.Metadata
			all = append(all, policy.Attachment{
				Sandbox: sandbox.Id, ID: m.Uid, Namespace: m.Namespace, Name: m.Name, Labels: sandbox.Labels, Addrs: addrs,
			})
		}
	}
	return all, nil
}

func addrsOf(n *runtimeapi.PodSandboxNetworkStatus) (addrs []netip.Addr) {
	texts := []string{n.GetIp()}
	for _, more := range n.GetAdditionalIps() {
		texts = append(texts, more.Ip)
	}
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil {
			addrs = append(addrs, a)
		}
	}
	return addrs
}
