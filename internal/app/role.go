package app

import (
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
)

// Role determines which components a process runs. It is fixed before any component starts.
type Role int

const (
	// RoleServer runs the control plane and a node, on the host that created the cluster.
	RoleServer Role = iota
	// RoleJoinedServer is a server that joins, or has joined, an existing cluster.
	RoleJoinedServer
	// RoleAgent runs a node whose control plane is on other hosts.
	RoleAgent
	// RoleAPIOnly runs the control plane without a node, and by default without a scheduler. It does not need root.
	RoleAPIOnly
	// RoleRuntime runs only the container runtime and the pod network.
	RoleRuntime
)

// roleOf returns the role of `proa server` and `proa agent`, from the flags and cluster.json.
func roleOf(c config.Config, saved config.Cluster) Role {
	switch {
	case c.APIOnly:
		return RoleAPIOnly
	case saved.Server != "" && hasServerToken(c) && !saved.Pods.IsValid():
		return RoleJoinedServer
	case saved.Server != "":
		return RoleAgent
	case saved.Joined != "":
		return RoleJoinedServer
	}
	return RoleServer
}

func hasServerToken(c config.Config) bool {
	_, serverKey := join.CutServerToken(c.Join.Token)
	return serverKey != ""
}

func (r Role) hasControlPlane() bool { return r != RoleAgent && r != RoleRuntime }

func (r Role) hasNode() bool { return r != RoleAPIOnly && r != RoleRuntime }

func (r Role) runsContainers() bool { return r != RoleAPIOnly }

// builtInRuntime reports whether this process runs proa's own container runtime.
func (s *system) builtInRuntime() bool { return s.role.runsContainers() && s.node.criSocket == "" }
