package app

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/controlplane/membership/discovery"
	"github.com/proa-project/proa/internal/controlplane/membership/enroll"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
)

// startAgent starts a node whose control plane is on other hosts. The results of joining are on disk,
// so the node starts and its pods keep running while the servers are unreachable.
func (s *system) startAgent(ctx context.Context, components *errgroup.Group) (err error) {
	began := time.Now()
	s.config.Progress("Joining the cluster at " + s.cluster.Server)
	want := s.config.Join
	err = s.node.member.fill(join.Open(ctx, join.Config{
		Dir: s.layout.Join(), Server: s.cluster.Server, Node: s.cluster.Node, Token: want.Token, CAHash: want.CAHash,
	}))
	if err != nil {
		return err
	}
	components.Go(func() error { s.node.member.get().SuperviseServer(ctx, s.log); return nil })
	if err := s.applicant().JoinAsAgent(ctx, s.node.member.get()); err != nil {
		return err
	}
	if err := s.applicant().ClaimNode(ctx, s.node.member.get(), components); err != nil {
		return err
	}
	if err := s.node.member.get().StartRotation(ctx, s.cluster.NodeAddr()); err != nil {
		return err
	}
	s.config.Progress("Starting the keeper and the image store")
	if err := s.listenKubelet(); err != nil {
		return err
	}
	var g errgroup.Group
	g.Go(s.openNetwork)
	if s.builtInRuntime() {
		g.Go(func() error { return s.openRuntime(ctx) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	clients, err := s.newAgentClients(ctx)
	if err != nil {
		return err
	}
	port, keep := s.node.member.get().ServerPort(), s.node.member.get().SetServers
	if err := discovery.Follow(ctx, clients.informers, components, port, keep, s.log); err != nil {
		return err
	}
	if err := s.startNodeComponents(ctx, clients, components); err != nil {
		return err
	}
	s.log.Info("Node is ready", "after", time.Since(began))
	s.started(ctx, components)
	return nil
}

// applicant returns the description of this host that is used to join a cluster.
func (s *system) applicant() enroll.Applicant {
	return enroll.Applicant{Config: s.config, Cluster: &s.cluster, Node: &v1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: s.cluster.Node, Labels: s.node.settings.Register.Labels, Annotations: s.podRange().Annotation()},
		Spec:       v1.NodeSpec{Taints: s.node.settings.Register.Taints},
	}}
}
