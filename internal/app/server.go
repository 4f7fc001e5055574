package app

import (
	"context"
	"errors"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/kube/identity"
	"github.com/proa-project/proa/internal/kube/kubeclient"
)

// startServer starts the control plane and a node, and returns when the node is Ready.
func (s *system) startServer(ctx context.Context, components *errgroup.Group, began time.Time) error {
	if s.role == RoleJoinedServer && s.cluster.Server != "" { // cluster.Server is set only until the join completes
		return s.joinAndStartServer(ctx, components, began)
	}
	if err := s.openSharedState(ctx, components); err != nil {
		return err
	}
	if !s.cluster.Pods.IsValid() && !s.cluster.RanBefore(s.layout) {
		// Choose the initial pod CIDRs. etcdmember.Identify saves them later.
		s.cluster.SetPodRanges(s.podRange().Initial())
	}
	s.hooks.Progress("Starting etcd, the keeper and the image store")
	if err := s.open(ctx); err != nil {
		return err
	}
	s.keepSockets(ctx, components)
	s.log.Info("Prepared", "after", time.Since(began))
	if err := s.startAPI(ctx, components); err != nil {
		return err
	}
	s.log.Info("API server is ready", "after", time.Since(began))
	essentials, systemPods := s.createEssentials(ctx, components), s.syncSystemPods(ctx, components)
	if err := s.startComponents(ctx, components); err != nil {
		return err
	}
	s.log.Info("Node is ready", "after", time.Since(began))
	if err := s.await(ctx, s.controlPlane.api.get().Bootstrapped()); err != nil { // bootstrapping has usually finished by now
		return err
	}
	if err := s.takePart(ctx, components); err != nil {
		return err
	}
	if err := s.startLocalNodes(ctx, components); err != nil {
		return err
	}
	if err := errors.Join(s.await(ctx, essentials), s.await(ctx, systemPods)); err != nil {
		return err
	}
	s.controlPlane.settings.get().Confirm(ctx)
	s.started(ctx, components)
	s.followSettings(ctx, components)
	return nil
}

// startComponents starts the scheduler, the controllers and the node, and returns when the
// node is Ready.
func (s *system) startComponents(ctx context.Context, components *errgroup.Group) error {
	if err := s.electScheduler(ctx, components); err != nil {
		return err
	}
	if err := s.elect(ctx, components, kubeclient.ControllerManager, s.startControllers); err != nil {
		return err
	}
	clients, err := kubeclient.New(ctx, kubeclient.Kubelet, s.controlPlane.api.get().ComponentConfig(identity.Node(s.cluster.Node)), s.controlPlane.api.get().Informers())
	if err != nil {
		return err
	}
	if clients.Services, err = kubernetes.NewForConfig(s.controlPlane.api.get().ComponentConfig(identity.NodeServices())); err != nil {
		return err
	}
	runAddons, err := s.addons()
	if err != nil {
		return err
	}
	s.safeMode.Go(ctx, components, safemode.Addons, runAddons)
	keep := func(addrs []string) error {
		s.setSocketGrace(len(addrs))
		return errors.Join(s.keepOwnAddress(clients.Informers), join.KeepServers(s.layout.Node(), addrs))
	}
	if err := membership.FollowServers(ctx, clients.Informers, components, strconv.Itoa(s.cluster.APIPort), keep, s.log); err != nil {
		return err
	}
	if err := s.startFloatingIP(ctx, components, clients.Informers); err != nil {
		return err
	}
	return s.startNode(ctx, credentials.ServerNode{Set: s.controlPlane.credentials.get()}, clients, components)
}
