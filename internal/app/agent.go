package app

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/sys/wallclock"
)

// startAgent starts a node whose control plane is on other hosts. The credentials from joining are stored on disk,
// so the node starts and its pods keep running while the servers are unreachable.
func (s *system) startAgent(ctx context.Context, components *errgroup.Group) (err error) {
	began := time.Now()
	s.hooks.Progress("Joining the cluster at " + s.cluster.Server)
	want := s.config.Join
	err = s.node.member.fill(join.Open(ctx, join.Config{
		Dir: s.layout.Join(), Server: s.cluster.Server, Node: s.cluster.Node, Token: want.Token, CAHash: want.CAHash,
	}))
	if err != nil {
		return err
	}
	member := s.node.member.get()
	components.Go(func() error { member.SuperviseServer(ctx, s.log); return nil })
	components.Go(func() error { return s.restartAfterRestore(ctx, member) })
	if err := s.applicant().JoinAsAgent(ctx, member); err != nil {
		return err
	}
	if err := s.applicant().ClaimNode(ctx, member, components); err != nil {
		return err
	}
	if err := member.StartRotation(ctx, s.cluster.NodeAddr()); err != nil {
		return err
	}
	components.Go(func() error { return member.FollowClock(ctx, wallclock.System, s.config.IsLocalNode(), s.log) })
	s.hooks.Progress("Starting the keeper and the image store")
	if err := s.open(ctx); err != nil {
		return err
	}
	s.keepSockets(ctx, components)
	clients, err := kubeclient.ForAgent(ctx, s.cluster.Node, member.Config(), member.ServicesConfig())
	if err != nil {
		return err
	}
	if err := membership.FollowServers(ctx, clients.Informers, components, member.ServerPort(), member.SetServers, s.log); err != nil {
		return err
	}
	components.Go(func() error { s.avoidSilentServers(ctx, member, clients.Informers); return nil })
	if err := s.startNode(ctx, member, clients, components); err != nil {
		return err
	}
	s.log.Info("Node is ready", "after", time.Since(began))
	s.started(ctx, components)
	return nil
}

// restartAfterRestore replaces the process when the cluster begins a new incarnation, which resets the caches of all
// components. The pods keep running. See docs/adr/0011-cluster-incarnations.md.
func (s *system) restartAfterRestore(ctx context.Context, member *join.Member) error {
	for member.AwaitRestore(ctx) {
		// The response may have been to an anonymous request, and a rejected node could not start again.
		if !member.IsRejected(ctx) {
			s.log.Info("The cluster was restored or recovered, restarting")
			return config.ErrRestart
		}
	}
	return nil
}

// applicant returns the description of this host that is used to join a cluster.
func (s *system) applicant() membership.Applicant {
	c := membership.EnrollConfig{
		Layout: s.layout, Join: s.config.Join, NodeIP: s.config.NodeIP, Bind: s.config.Bound(), Progress: s.hooks.Progress,
	}
	c.InheritInternalIP = s.config.Network.InternalIP == ""
	return membership.Applicant{Config: c, Cluster: &s.cluster, Node: &v1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: s.cluster.Node, Labels: s.node.settings.Register.Labels, Annotations: s.podRange().Annotation()},
		Spec:       v1.NodeSpec{Taints: s.node.settings.Register.Taints},
	}}
}
