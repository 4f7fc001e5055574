package config

import (
	"context"
	"net"
)

// Hooks connects a server to the command that runs it.
type Hooks struct {
	// Listener is the API server's listener. If it is nil, the server listens on the API port.
	Listener net.Listener
	// Locked, if set, is called once the process holds the cluster's lock, before it reads any configuration file.
	Locked func() error
	// Progress is called with a short description of each stage of the start.
	Progress func(stage string)
	// Ready is called once, when the node is Ready.
	Ready func()
	// RenewKubeconfigs renews the users' kubeconfig files: all of them, or those whose certificates are due.
	RenewKubeconfigs func(ctx context.Context, all bool) error
}

// RunFunc runs a server in this process until ctx is cancelled.
type RunFunc func(ctx context.Context, c Config, hooks Hooks) error
