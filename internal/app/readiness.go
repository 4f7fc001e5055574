package app

import (
	"context"
	"time"
)

// await waits until done is closed, or until there is a problem that the user must fix, such as a full disk or missing
// CNI plugins. Such a problem is not returned as an error, because the user may need the API to fix it.
func (s *system) await(ctx context.Context, done <-chan struct{}) error {
	ticks := time.NewTicker(time.Second)
	defer ticks.Stop()
	for {
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-ticks.C:
			if s.problem(ctx) != nil {
				return nil
			}
		}
	}
}

// problem returns the reason why a running cluster cannot work, or nil.
func (s *system) problem(ctx context.Context) error {
	if s.role.hasControlPlane() {
		if err := s.controlPlane.etcd.get().CheckSpace(); err != nil {
			return err
		}
	}
	if k := s.node.kubelet.get(); k != nil {
		if err := k.Registrar.Rejected(); err != nil {
			return err
		}
	}
	if !s.role.runsContainers() {
		return nil
	}
	return s.network.get().PluginProblem(ctx)
}

// waitingFor returns the progress message that is shown until the node is Ready. The message names the remote server
// and the external runtime, if the node depends on them.
func (s *system) waitingFor() string {
	what := "Waiting for the node to become Ready"
	if s.role == RoleAgent {
		what += ", using the server at " + s.cluster.Server
	}
	if s.node.criSocket != "" {
		what += ", on the container runtime at " + s.node.criSocket
	}
	return what
}
